/**
 * Warnings about labels that look like fleet's, but have no effect or not the intended one: typing
 * errors, labels on the wrong kind of object, and wrong values. A label has two spellings, which
 * begin with `fleet.` and `io.fleet.`.
 */
import { nearest } from "../../base/nearest.ts";
import { KNOWN_LABELS, knownLabel, type LabelHolder } from "./label_table.ts";
import { isOwnLabel, otherSpelling, ownLabel } from "./own_labels.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { namesMount, sharedEntries } from "../data/shared_data.ts";
import { cleanPath, isFolder } from "../data/task_data.ts";
import { SHARED_DATA_LABEL, VOLUME_POLICIES, VOLUMES_LABEL } from "../data/volume.ts";

type Labels = Readonly<Record<string, string>>;

/** The most warnings about the labels of one object. */
const MAX_WARNINGS = 20;

const HOW_TO_SET: Readonly<Partial<Record<LabelHolder, string>>> = {
  service: "the service (--label, or deploy.labels in a compose file)",
  container: "the container (--container-label, or labels in a compose file)",
};

const withoutPrefix = (name: string): string => name.replace(/^(io\.)?fleet\./, "");
const SETTABLE = KNOWN_LABELS.filter(({ isWritten }) => !isWritten)
  .map(({ name }) => withoutPrefix(name));

/** Warns of unknown and misplaced labels, and of two spellings with different values. */
export function labelWarnings(holder: LabelHolder, labels: Labels = {}): string[] {
  const warnings: string[] = [];
  for (const key of Object.keys(labels).filter(isOwnLabel).sort()) {
    const warning = labelWarning(holder, labels, key);
    if (warning !== undefined) warnings.push(warning);
    if (warnings.length === MAX_WARNINGS) break;
  }
  return warnings;
}

function labelWarning(holder: LabelHolder, labels: Labels, key: string): string | undefined {
  const known = knownLabel(key);
  if (!known) return `label ${key} is unknown and has no effect${spellingHint(key)}`;
  const { name, on, isWritten } = known;
  if (isWritten) {
    return name === key && on.includes(holder)
      ? undefined
      : `label ${key} has no effect: only fleet sets ${name}`;
  }
  if (!on.includes(holder)) {
    const where = HOW_TO_SET[on[0]!] ?? `a ${on.join(" or ")}`;
    return `label ${key} has no effect on a ${holder}: set it on ${where}`;
  }
  if (key === name || ownLabel(labels, name) === labels[key]) return undefined;
  return `labels ${name} and ${key} differ, and only ${name} counts: remove one of them`;
}

/** Suggests a known label that is spelled alike, or has more or fewer parts. Can be empty. */
function spellingHint(key: string): string {
  const rest = withoutPrefix(key);
  const similar = nearest(rest, SETTABLE) ??
    SETTABLE.find((name) => name.startsWith(`${rest}.`) || name.endsWith(`.${rest}`)) ??
    SETTABLE.findLast((name) => rest.startsWith(`${name}.`));
  if (!similar) return "";
  const prefix = key.slice(0, key.length - rest.length);
  return `; did you mean ${prefix}${similar}?`;
}

/** The warnings of the labels of a service, of its containers and of its volumes. */
export function serviceLabelWarnings(spec: ServiceSpec): string[] {
  const { Labels, Mounts = [] } = spec.TaskTemplate?.ContainerSpec ?? {};
  const warnings = [
    ...labelWarnings("service", spec.Labels),
    ...labelWarnings("container", Labels),
    ...Mounts.flatMap(({ VolumeOptions }) => labelWarnings("volume", VolumeOptions?.Labels)),
    ...policyWarnings(spec),
    ...unmatchedEntries(spec),
  ];
  return [...new Set(warnings)].slice(0, MAX_WARNINGS).map((text) =>
    `service ${spec.Name}: ${text}`
  );
}

/** The spelling of a label that the person has used. */
const asTyped = (labels: Labels, name: string): string =>
  name in labels ? name : otherSpelling(name);

function policyWarnings({ Labels = {} }: ServiceSpec): string[] {
  const value = ownLabel(Labels, VOLUMES_LABEL);
  if (value === undefined || VOLUME_POLICIES.some((policy) => policy === value)) return [];
  const label = asTyped(Labels, VOLUMES_LABEL);
  const effect = value === "" ? "has no effect" : "counts as stay";
  return [`label ${label}: "${value}" is neither stay nor anywhere, and ${effect}`];
}

/** Warns of each entry of `fleet.volumes.shared` that names none of the service's mounts. */
function unmatchedEntries({ Labels = {}, TaskTemplate }: ServiceSpec): string[] {
  const mounts = (TaskTemplate?.ContainerSpec?.Mounts ?? []).flatMap((mount) => {
    const { Source = "", Target: target = "", VolumeOptions } = mount;
    const device = VolumeOptions?.DriverConfig?.Options?.["device"] ?? "";
    return [Source, device].map((name) => ({
      name: isFolder(name) ? cleanPath(name) : name,
      target,
    }));
  });
  // An entry can name what a template expands to.
  if (mounts.some(({ name }) => name.includes("{{"))) return [];
  const label = asTyped(Labels, SHARED_DATA_LABEL);
  return sharedEntries(Labels)
    .filter((entry) => !mounts.some((mount) => namesMount(Labels, entry, mount)))
    .map((entry) =>
      `label ${label}: "${entry}" matches no mount: name a volume, a folder, or a path in the container`
    );
}
