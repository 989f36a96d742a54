/**
 * A format as the releases up to 0.7.0 write and read it: a level for each of their features. The
 * kernel's level is the number of the format.
 */

export type Levels = Readonly<Record<string, number>>;

const FEATURES_OF_0_7 = [
  "accounts",
  "checkups",
  "domains",
  "floating",
  "history",
  "images",
  "jobs",
  "kernel",
  "notifications",
  "repos",
  "schedules",
  "stacks",
  "updates",
  "volumes",
];

/** The tables that a manager of the last release knows. */
export const RELEASED_TABLES: ReadonlySet<string> = new Set([
  ...["cluster", "node", "service", "task", "network", "secret", "config", "audit", "image"],
  ...["volume", "backup", "check", "stack", "version", "deployment", "edit", "operation"],
  ...["carryover", "repo", "certificate", "user", "floating", "tag", "update", "stall", "checkup"],
  ...["channel", "happening"],
]);

/** Up to 0.7.0, a manager's hello to other managers names no format. It counts as this one. */
export const UNNAMED_FORMAT = 7;

/**
 * In a node's description, these levels let an older leader give the node work. In the cluster's
 * record, they take an older manager out of service before it drops newer data.
 */
export const levelsFor = (format: number): Levels =>
  Object.fromEntries(FEATURES_OF_0_7.map((name) => [name, format]));

/** 0.1.0 has written no levels. */
export const formatIn = (levels: Levels | undefined): number => levels?.["kernel"] ?? 0;

/** Without these settings in its session, an agent of 0.7.0 neither restarts nor announces a stop. */
export const SESSION_FLAGS = { countsRestarts: true, answersStops: true } as const;

/** A leader of 0.7.0 gives a lease only to a node with this in its `Description.Volumes`. */
export const VOLUME_SUPPORT = { Level: 2 } as const;

/** Without this in a worker's search for an account, a leader of 0.7.0 refuses limited accounts. */
export const accountSupport = (format: number): { readonly level: number } => ({ level: format });
