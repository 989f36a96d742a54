/**
 * Reads the labels with which a service asks for commands around its backup, such as a database
 * dump, or for a stop of its tasks while the backup reads their data.
 */
import { withFirstSpellings } from "@/src/model/labels/label_table.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";

/** Service and container labels that run hook commands or stop tasks around a backup. */
const BACKUP_LABELS = {
  before: "io.fleet.backup.before",
  after: "io.fleet.backup.after",
  user: "io.fleet.backup.user",
  stop: "io.fleet.backup.stop",
} as const;
/**
 * The equivalent labels of docker-volume-backup. They are supported so that its users can keep
 * their labels.
 */
const VOLUME_BACKUP_LABELS = {
  before: "docker-volume-backup.archive-pre",
  after: "docker-volume-backup.archive-post",
  stored: "docker-volume-backup.copy-post",
  execLabel: "docker-volume-backup.exec-label",
  stop: "docker-volume-backup.stop-during-backup",
} as const;

type Labels = Readonly<Record<string, string>>;

/**
 * The labels that concern backups. Some of fleet's labels have several spellings, so each is
 * returned in its first spelling.
 */
export function backupLabels(labels: Labels): Record<string, string> {
  const known = [...Object.values(BACKUP_LABELS), ...Object.values(VOLUME_BACKUP_LABELS)];
  const isAboutBackups = (name: string) => known.some((label) => name.startsWith(label));
  return Object.fromEntries(
    Object.entries(withFirstSpellings(labels)).filter(([name]) => isAboutBackups(name)),
  );
}

/** Whether a service's tasks must be stopped while a backup reads their data. */
export const stopsForBackup = (labels: Labels): boolean =>
  ownLabel(labels, BACKUP_LABELS.stop) === "true" || labels[VOLUME_BACKUP_LABELS.stop] === "true";

/** A command that runs in a container around a backup. */
export interface ContainerCommand {
  /** A shell command line if `shell` is true; otherwise a program and its arguments. */
  readonly line: string;
  readonly shell: boolean;
  readonly user?: string;
}

/** When a command runs: `before` the backup, `after` it in any case, or only if it was `stored`. */
export type CommandMoment = "before" | "after" | "stored";

/**
 * The hook commands that a container's labels define for one stage of a backup, such as `before`.
 * With `execLabel`, a command of docker-volume-backup counts only if the container has that label.
 */
export function commandsAt(
  moment: CommandMoment,
  labels: Labels,
  execLabel?: string,
): ContainerCommand[] {
  return [...fleetCommands(moment, labels), ...volumeBackupCommands(moment, labels, execLabel)];
}

function fleetCommands(moment: CommandMoment, labels: Labels): ContainerCommand[] {
  if (moment === "stored") return [];
  const line = ownLabel(labels, BACKUP_LABELS[moment]);
  if (!line) return [];
  const user = ownLabel(labels, BACKUP_LABELS.user);
  return [{ line, shell: true, ...(user ? { user } : {}) }];
}

function volumeBackupCommands(
  moment: CommandMoment,
  labels: Labels,
  execLabel: string | undefined,
): ContainerCommand[] {
  const line = labels[VOLUME_BACKUP_LABELS[moment]];
  if (!line) return [];
  if (execLabel !== undefined && labels[VOLUME_BACKUP_LABELS.execLabel] !== execLabel) return [];
  const user = labels[`${VOLUME_BACKUP_LABELS[moment]}.user`];
  return [{ line, shell: false, ...(user ? { user } : {}) }];
}
