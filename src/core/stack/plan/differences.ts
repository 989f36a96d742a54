/**
 * Compares two specs of a service field by field, and describes each difference in a short text for
 * the plan of a deployment. The texts have values only in `withValues`, and never secret ones.
 */
import { isSameJson } from "../../../base/same_json.ts";
import { shownSpec } from "../../../model/services/defaults.ts";
import { modeOf, replicasOf } from "../../../model/services/service.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { endpointText, significant, trimmed } from "../../../model/services/significant_spec.ts";
import { OUTPUT_LIMITS } from "../../../model/access/shown_values.ts";
import { inRanges, withPorts } from "../../../model/ports/port_ranges.ts";
import { composeKeysIn } from "./compose_keys.ts";
import { HIDDEN } from "../../../model/access/hidden_values.ts";
import { maskedSpecs, NEW_VALUE } from "../../../model/access/masked_specs.ts";

/**
 * One field that a deployment would change. `before` and `after` are abbreviated values, or "" if
 * there is no value. For a list, they show only the entries that differ.
 */
export interface ChangeText {
  readonly field: string;
  readonly before: string;
  readonly after: string;
}

export interface FieldChange extends ChangeText {
  /** Whether the change replaces running tasks. */
  readonly replaces: boolean;
  /** The same change with the keys and values of a compose file, if they can show it. */
  readonly inFile?: readonly ChangeText[];
  /** The same change for a person who has asked for the values, if it has any. */
  readonly withValues?: FieldChange;
}

/** A longer text loses the parts that it shares with its counterpart. */
const MAX_TEXT = 80;
/** The shared characters that stay on each side of a difference. */
const CONTEXT = 30;
/** The most characters of a difference. A plan says how many it leaves out. */
const MAX_DIFFERENCE = 1_000;
/** Maximum number of list entries to show. */
const MAX_ENTRIES = 10;
/** Variables without their values are short, so a plan names more of them. */
const MAX_NAMES = 50;

/**
 * Lists the differences between the running spec and a new one, with the API's field names.
 * Equivalent ways to write a value are treated as equal. Both specs must refer to networks in the
 * same way, by name or by id.
 */
export function specDifferences(running: ServiceSpec, wanted: ServiceSpec): FieldChange[] {
  // Masking and comparing hundreds of unchanged variables would take most of a plan's time.
  const hasSameVariables = isSameJson(variablesOf(running), variablesOf(wanted));
  const before = hasSameVariables ? withoutVariables(running) : running;
  const after = hasSameVariables ? withoutVariables(wanted) : wanted;
  const changes = changedFields(...maskedSpecs(before, after, OUTPUT_LIMITS.plan));
  if (changes.length === 0) return [];
  const onRequest = changedFields(...maskedSpecs(before, after, OUTPUT_LIMITS.planOnRequest));
  const byField = new Map(onRequest.map((change) => [change.field, change]));
  return changes.map((change) => {
    const withValues = byField.get(change.field) ?? change;
    return JSON.stringify(withValues) === JSON.stringify(change)
      ? change
      : { ...change, withValues };
  });
}

const variablesOf = ({ TaskTemplate }: ServiceSpec) => TaskTemplate?.ContainerSpec?.Env;

function withoutVariables(spec: ServiceSpec): ServiceSpec {
  const container = spec.TaskTemplate?.ContainerSpec;
  if (!container?.Env) return spec;
  const ContainerSpec = { ...container, Env: [] };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

function changedFields(before: ServiceSpec, after: ServiceSpec): FieldChange[] {
  // `shownSpec` fills in the API's default values, which compose files omit. `inRanges` joins
  // consecutive ports.
  const old = withPorts(shownSpec(before), inRanges);
  const next = withPorts(shownSpec(after), inRanges);
  const oldTask = old.TaskTemplate ?? {};
  const nextTask = next.TaskTemplate ?? {};

  const changes: FieldChange[] = [];
  const replacing = (field: string, from: unknown, to: unknown) =>
    compare(field, from, to, true, changes);
  const inPlace = (field: string, from: unknown, to: unknown) =>
    compare(field, from, to, false, changes);

  // The significant fields are those whose change replaces a task. `trimmed` drops empty values.
  // An image brings its platforms, so they are no change of their own beside a new image.
  const isNewImage = oldTask.ContainerSpec?.Image !== nextTask.ContainerSpec?.Image;
  const fieldsOf = (task: Template) =>
    significant(isNewImage ? withoutPlatforms(task) : task, true);
  replacing("", fieldsOf(oldTask), fieldsOf(nextTask));
  if (endpointText(old.EndpointSpec) !== endpointText(next.EndpointSpec)) {
    replacing("EndpointSpec", trimmed(old.EndpointSpec), trimmed(next.EndpointSpec));
  }
  // A change of constraints replaces only the tasks on nodes that fail the new constraints. It is
  // therefore not reported as a change that replaces tasks.
  inPlace("Placement.Constraints", constraintsOf(oldTask), constraintsOf(nextTask));
  inPlace("RestartPolicy", trimmed(oldTask.RestartPolicy), trimmed(nextTask.RestartPolicy));
  inPlace("Labels", old.Labels ?? {}, next.Labels ?? {});
  inPlace("Mode", modeText(old), modeText(next));
  inPlace("UpdateConfig", trimmed(old.UpdateConfig), trimmed(next.UpdateConfig));
  inPlace("RollbackConfig", trimmed(old.RollbackConfig), trimmed(next.RollbackConfig));
  return changes.map((change) => withFileForm(change, old, next));
}

function withFileForm(change: FieldChange, before: ServiceSpec, after: ServiceSpec): FieldChange {
  const inFile = composeKeysIn(change.field).flatMap(({ key, read }) => {
    const old = read(before, after);
    const next = read(after, before);
    return isSameValue(old, next) ? [] : [{ field: key, ...changeOf(old, next) }];
  });
  return inFile.length > 0 ? { ...change, inFile } : change;
}

/** An empty text or list is the same as no value. */
const isSameValue = (a: unknown, b: unknown): boolean =>
  JSON.stringify(trimmed({ value: a })) === JSON.stringify(trimmed({ value: b }));

type Template = NonNullable<ServiceSpec["TaskTemplate"]>;

function withoutPlatforms(task: Template): Template {
  const { Platforms: _, ...Placement } = task.Placement ?? {};
  return { ...task, Placement };
}

function constraintsOf({ Placement }: Template): readonly string[] {
  return Placement?.Constraints ?? [];
}

function modeText(spec: ServiceSpec): string {
  const mode = modeOf(spec);
  if (mode === "replicated") return `${replicasOf(spec)} replicas`;
  if (mode !== "replicated-job") return mode;
  const job = spec.Mode?.ReplicatedJob;
  return `job of ${job?.TotalCompletions ?? 1}, ${job?.MaxConcurrent ?? 1} at once`;
}

/** Adds a change to `out` for each leaf field that differs. A list is treated as one leaf. */
function compare(
  field: string,
  before: unknown,
  after: unknown,
  replaces: boolean,
  out: FieldChange[],
): void {
  if (JSON.stringify(withSortedKeys(before)) === JSON.stringify(withSortedKeys(after))) return;
  if (isRecord(before) && isRecord(after)) {
    for (const key of [...new Set([...Object.keys(before), ...Object.keys(after)])].sort()) {
      compare(field === "" ? key : `${field}.${key}`, before[key], after[key], replaces, out);
    }
    return;
  }
  out.push({
    // Strip the `ContainerSpec.` prefix, except from container labels, which would look like
    // service labels without it.
    field: field.replace(/^ContainerSpec\.(?!Labels)/, ""),
    ...changeOf(before, after),
    replaces,
  });
}

function changeOf(before: unknown, after: unknown): Omit<ChangeText, "field"> {
  if (isList(before) && isList(after)) return listChange(before ?? [], after ?? []);
  return valueChange(before, after);
}

function isList(value: unknown): value is readonly unknown[] | undefined {
  return value === undefined || Array.isArray(value);
}

/**
 * Shows the entries that only one of the lists has. If entries were only added or only removed,
 * they are marked with `+` or `-`.
 */
function listChange(
  before: readonly unknown[],
  after: readonly unknown[],
): { readonly before: string; readonly after: string } {
  const gone = without(before, after);
  const added = without(after, before);
  if (gone.length === 0 && added.length === 0) {
    return { before: "", after: `another order: ${joined(after.map(fullText))}` };
  }
  if ([...gone, ...added].every(isHiddenVariable)) {
    return { before: "", after: joined(variableChanges(gone, added), MAX_NAMES) };
  }
  if (gone.length === 0) return { before: "", after: joined(added.map((entry) => `+ ${entry}`)) };
  if (added.length === 0) return { before: "", after: joined(gone.map((entry) => `- ${entry}`)) };
  return { before: joined(gone, MAX_ENTRIES, added), after: joined(added, MAX_ENTRIES, gone) };
}

const isHiddenVariable = (entry: string): boolean =>
  entry.endsWith(`=${HIDDEN}`) || entry.endsWith(`=${NEW_VALUE}`);

/** Names the variables, as in `TOKEN changes, + PORT, - DEBUG`. */
function variableChanges(gone: readonly string[], added: readonly string[]): string[] {
  const namesIn = (entries: readonly string[]) =>
    new Set(entries.map((entry) => entry.slice(0, entry.indexOf("="))));
  const oldNames = namesIn(gone);
  const newNames = namesIn(added);
  return [
    ...[...newNames].map((name) => oldNames.has(name) ? `${name} changes` : `+ ${name}`),
    ...[...oldNames.difference(newNames)].map((name) => `- ${name}`),
  ];
}

/**
 * Returns the entries of `list` that are missing from `other`, formatted as strings. Duplicates
 * count: an entry that occurs twice in `list` and once in `other` is returned once.
 */
function without(list: readonly unknown[], other: readonly unknown[]): string[] {
  const left = Map.groupBy(other.map(fullText), (item) => item);
  return list.map(fullText).filter((item) => left.get(item)?.pop() === undefined);
}

/** @param counterparts the entries on the other side of the change, in the same order */
function joined(
  items: readonly string[],
  max = MAX_ENTRIES,
  counterparts: readonly string[] = [],
): string {
  const more = items.length - max;
  const shown = items.slice(0, max).map((item, i) => shortened(item, counterparts[i])).join(", ");
  return more > 0 ? `${shown} and ${more} more` : shown;
}

function valueChange(
  before: unknown,
  after: unknown,
): { readonly before: string; readonly after: string } {
  const old = fullText(before);
  const next = fullText(after);
  return { before: shortened(old, next), after: shortened(next, old) };
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function withSortedKeys(value: unknown): unknown {
  if (!isRecord(value)) return value ?? null;
  return Object.fromEntries(
    Object.entries(value).sort(([a], [b]) => a < b ? -1 : 1).map((
      [k, v],
    ) => [k, withSortedKeys(v)]),
  );
}

function fullText(value: unknown): string {
  if (value === undefined || value === null) return "";
  return typeof value === "string" ? value : JSON.stringify(withSortedKeys(value));
}

/** Shortens a long text, and keeps everything from its first to its last difference from `other`. */
function shortened(text: string, other = ""): string {
  if (text.length <= MAX_TEXT) return text;
  if (other === "") return `${text.slice(0, MAX_TEXT - 1)}…`;
  const shorter = Math.min(text.length, other.length);
  let sameStart = 0;
  while (sameStart < shorter && text[sameStart] === other[sameStart]) sameStart++;
  let sameEnd = 0;
  while (sameStart + sameEnd < shorter && text.at(-1 - sameEnd) === other.at(-1 - sameEnd)) {
    sameEnd++;
  }
  const start = sameStart < MAX_TEXT ? 0 : sameStart - CONTEXT;
  const end = Math.max(text.length - sameEnd + CONTEXT, start + MAX_TEXT - 1);
  const kept = `${start > 0 ? "…" : ""}${text.slice(start, end)}`;
  if (kept.length > MAX_DIFFERENCE) {
    return `${kept.slice(0, MAX_DIFFERENCE)}… (${kept.length - MAX_DIFFERENCE} more characters)`;
  }
  return end < text.length ? `${kept}…` : kept;
}
