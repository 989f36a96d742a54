/**
 * Compares the secrets and configs of a compose file with the cluster's, and decides for each
 * whether the deployment creates it, gives it new data (`rotate`), changes its labels, or leaves
 * it. A "file" here is one secret or config.
 */
import type { FileRequest } from "@/src/core/stack/convert/convert_files.ts";
import { asWritten } from "@/src/core/stack/load/pasted.ts";
import { UPDATED_BY_LABEL } from "@/src/model/files/file_versions.ts";
import { coversStack, type Person } from "@/src/model/access/person.ts";
import { isRepoSecret } from "@/src/model/stacks/repo_names.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { areSameFile } from "../../project_files/core/rollback_copies.ts";
import { fileLabels, type PlannedFile } from "../../writes/core/writes.ts";

interface Options {
  readonly stack: string;
  readonly person: Person | undefined;
  /** The data that a client has read, by `secret NAME` or `config NAME`. */
  readonly contents: Readonly<Record<string, string>> | undefined;
  /** The version whose configs a rollback restores. */
  readonly from: Version | undefined;
}

/** Decides the step for one secret or config. Without data in the request, it keeps its data. */
export function plannedFile(view: View, file: FileRequest, options: Options): PlannedFile {
  const data = wantedData(view, file, options);
  const planned = data === undefined ? file : { ...file, data };
  const current = view.byName(file.kind, file.name);
  if (!current) return { ...planned, step: "create" };
  const hasSameData = data !== undefined &&
    mayCompare(options.person, stackOf(current), file.name) && current.Spec.Data === data;
  if (data !== undefined && !hasSameData) return { ...planned, step: "rotate", current };
  const wantedLabels = fileLabels(options.stack, file);
  const isLabelled = hasLabels(current.Spec.Labels ?? {}, wantedLabels, hasSameData);
  if (!isLabelled && mayLabel(stackOf(current), options)) {
    return { ...planned, step: "labels", current };
  }
  return { ...planned, step: "none", current };
}

/**
 * Labelling another stack's object takes it over: it would be removed together with this stack. So
 * only a request in which a client has sent the files' data may do that.
 */
function mayLabel(owner: string, { stack, contents }: Options): boolean {
  return owner === stack || contents !== undefined;
}

/** The data in base64: from the client, from the compose file, or from a rollback's version. */
function wantedData(view: View, file: FileRequest, options: Options): string | undefined {
  const sent = options.contents?.[`${file.kind} ${file.name}`];
  if (sent !== undefined) return sent;
  const { content } = file.entry;
  if (content !== undefined) return new TextEncoder().encode(content).toBase64();
  return rollbackData(view, file, options.from);
}

/**
 * The data is only compared for a person with rights to the object's stack. Anyone else could use
 * the result of the comparison to test guesses at a secret's value.
 */
function mayCompare(person: Person | undefined, owner: string, name: string): boolean {
  if (!person || person.role === "administrator") return true;
  return coversStack(person, owner) && !isRepoSecret(name);
}

/**
 * Whether an object has exactly the wanted labels. `secret update` adds a label that says who has
 * replaced the data. That label counts as a difference, and so is removed, only once the deployment
 * is known to have the same data.
 */
function hasLabels(
  present: Readonly<Record<string, string>>,
  wanted: Readonly<Record<string, string>>,
  hasSameData: boolean,
): boolean {
  return Object.keys({ ...present, ...wanted })
    .filter((key) => hasSameData || key !== UPDATED_BY_LABEL)
    .every((key) => present[key] === wanted[key]);
}

/** The data that a config had in the version `from`. A rollback restores no secret. */
function rollbackData(
  view: View,
  { kind, name }: FileRequest,
  from: Version | undefined,
): string | undefined {
  if (!from || kind !== "config") return undefined;
  const listed = from.Parts?.Files.find(({ Kind, Name }) => Kind === kind && Name === name);
  const old = listed && view.get(kind, listed.ID);
  if (!old || stackOf(old) !== from.Stack) return undefined;
  const current = view.byName(kind, name);
  // Both configs can be the cluster's copies of one project file that the service mounts directly.
  // The service reads that file and not the config, so the rollback keeps the current data.
  const keepsCurrent = current && areSameFile(view, from.Stack, old.ID, current.ID);
  return keepsCurrent ? current.Spec.Data : old.Spec.Data;
}

/**
 * The refusal for a new secret or config whose data the request does not have, or an empty list.
 * @param hasProject whether the stack has stored variables and files, to which a person can add it
 */
export function missingData(
  { kind, name, entry, step, data }: PlannedFile,
  hasProject: boolean,
): string[] {
  const hasSourceOfData = data !== undefined || entry.driver !== undefined;
  if (step !== "create" || hasSourceOfData) return [];
  const source = entry.file ? `file ${asWritten(entry.file)}` : `variable ${entry.environment}`;
  if (hasProject) return [`the ${kind} ${name} does not exist: add the ${source} to the stack`];
  return [`the ${kind} ${name} does not exist, and its data is not in the file: create it first`];
}
