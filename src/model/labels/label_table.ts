/**
 * The table of all labels of fleet. The table has each label's "first spelling": the prefix with
 * which it was introduced, and by which the code names it.
 */
import { isOwnLabel, otherSpelling } from "./own_labels.ts";
import { isSettingLabel, SETTING_PREFIX } from "../containers/container_settings.ts";

type Labels = Readonly<Record<string, string>>;

/** The kinds of objects that carry labels. */
export type LabelHolder =
  | "service"
  | "container"
  | "node"
  | "network"
  | "secret"
  | "config"
  | "volume";

export interface KnownLabel {
  /** The first spelling. A last part in capitals stands for a port or an id. */
  readonly name: string;
  /** Where the label has an effect. Empty if it appears on no object or spec of the cluster. */
  readonly on: readonly LabelHolder[];
  /** Set if only fleet writes the label. It then has no other spelling. */
  readonly isWritten?: true;
}

/** Labels that people set on the given kinds of objects. */
const settable = (on: readonly LabelHolder[], ...names: string[]): KnownLabel[] =>
  names.map((name) => ({ name, on }));
/** Labels that only fleet writes. */
const written = (on: readonly LabelHolder[], ...names: string[]): KnownLabel[] =>
  names.map((name) => ({ name, on, isWritten: true }));

export const KNOWN_LABELS: readonly KnownLabel[] = [
  ...settable(["service"], "fleet.drain", "fleet.domain", "fleet.domain.logins"),
  ...settable(["service"], "fleet.replicas.min", "fleet.replicas.max", "fleet.replicas.cooldown"),
  ...settable(["service"], "fleet.target.cpu", "fleet.target.memory", "fleet.target.requests"),
  ...settable(["service"], "fleet.schedule", "fleet.schedule.zone", "fleet.schedule.overlap"),
  ...settable(["service"], "fleet.schedule.late", "fleet.schedule.keep"),
  ...settable(["service"], "fleet.source", "fleet.source.PORT", "fleet.open"),
  ...settable(["service"], "io.fleet.volumes", "io.fleet.volumes.shared"),
  ...settable(["service", "container"], "io.fleet.backup.before", "io.fleet.backup.after"),
  ...settable(["service", "container"], "io.fleet.backup.user", "io.fleet.backup.stop"),
  ...settable(["service", "container"], "io.fleet.backup.test"),
  ...settable(["container"], "fleet.privileged", "fleet.devices"),
  ...settable(["secret", "config", "network"], "fleet.stacks"),
  ...settable(["service"], "fleet.resume"),
  ...settable(["container"], "fleet.unhealthy"),
  ...settable(["container"], "fleet.ports", "fleet.links"),
  ...settable(["node"], "fleet.ssh", "fleet.mesh"),
  ...settable(["container"], "fleet.socket"),
  ...written(["service"], "io.fleet.folders", "io.fleet.avoid"),
  ...written(["container"], "io.fleet.relabel", "io.fleet.container-name", "io.fleet.pushed"),
  ...written(["container"], "io.fleet.pushed-mounts"),
  ...written(["secret"], "io.fleet.file"),
  ...written(["secret", "config"], "io.fleet.stack-project", "io.fleet.edit"),
  ...written(["container"], "io.fleet.secret-env", "io.fleet.proxies"),
  ...written(["service"], "fleet.stopped.replicas", "io.fleet.depends-on", "io.fleet.repo"),
  ...written(["service"], "io.fleet.plain-volumes", "io.fleet.restarts-with", "io.fleet.optional"),
  ...written(["service"], "io.fleet.rules", "io.fleet.balanced", "io.fleet.stack-size"),
  ...written(["service"], "io.fleet.one-off"),
  ...written(["container"], "io.fleet.attached"),
  ...written(["volume"], "io.fleet.unnamed", "io.fleet.replicas", "io.fleet.holds"),
  ...written(["config"], "io.fleet.takeover"),
  ...written(["service", "network"], "io.fleet.machine"),
  ...written(["network"], "io.fleet.gateway"),
  ...written(["network"], "io.fleet.shared-from", "io.fleet.sealed"),
  ...written(["container"], "io.fleet.clone"),
  ...written(["service"], "io.fleet.joined-by"),
  ...written(["container"], "io.fleet.network-mode", "io.fleet.pid", "io.fleet.ipc"),
  ...written(["container"], "io.fleet.volumes-from"),
  ...written(["secret", "config"], "io.fleet.superseded-by", "io.fleet.updated-by"),
  ...written(["container"], `${SETTING_PREFIX}KEY`),
  ...written(["config"], "io.fleet.stack-version", "io.fleet.stack-author"),
  ...written(["config"], "io.fleet.stack-result", "io.fleet.stack-reason"),
  ...written(["config"], "io.fleet.stack-parts"),
  ...written([], "io.fleet.secret-files"),
  ...written([], "io.fleet.node", "io.fleet.network", `io.fleet.attachment.ID`),
  ...written([], "io.fleet.placeholder", "io.fleet.asked"),
];

const BY_NAME = new Map(KNOWN_LABELS.map((label) => [label.name, label]));

/** Looks up one spelling. A port number or a setting's key matches the table's placeholder. */
function findSpelling(name: string): KnownLabel | undefined {
  const isPlaceholder = /\.[A-Z]+$/.test(name);
  if (isPlaceholder) return undefined;
  const nameInTable = isSettingLabel(name)
    ? `${SETTING_PREFIX}KEY`
    : name.replace(/\.\d+$/, ".PORT");
  const label = BY_NAME.get(nameInTable);
  return label && { ...label, name };
}

/** Finds a label by either spelling. The result's name is the first spelling, with its port. */
export function knownLabel(name: string): KnownLabel | undefined {
  if (!isOwnLabel(name)) return undefined;
  return findSpelling(name) ?? findSpelling(otherSpelling(name));
}

/**
 * Adds the first spelling to each label that has only the other one, and that `wanted` accepts.
 * Returns `labels` itself if there is none.
 */
export function withFirstSpellings(
  labels: Labels,
  wanted: (name: string) => boolean = () => true,
): Labels {
  let result = labels;
  for (const key in labels) {
    const label = knownLabel(key);
    if (!label || label.isWritten || label.name in labels || !wanted(label.name)) continue;
    result = { ...result, [label.name]: labels[key]! };
  }
  return result;
}
