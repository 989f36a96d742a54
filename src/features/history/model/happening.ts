/** The entries of the apps' history. */
import { type Infer, int, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";
import type { StoredFeature, TableName } from "@/src/model/objects.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { RESULTS, VersionCause } from "@/src/model/stacks/versions.ts";

/** These can repeat every few seconds, so they are counted and have a limit of their own. */
export const TASK_KINDS = ["crashed", "unstarted", "unhealthy", "interrupted"] as const;

const KINDS = [
  ...TASK_KINDS,
  ...["deployed", "taken-down"] as const,
  ...["created", "changed", "scaled", "restarted", "stopped", "started", "removed"] as const,
  ...["update-paused", "rolled-back"] as const,
  ...["node-lost", "node-away", "node-back", "node-drained"] as const,
  ...["backup", "restore", "move", "update"] as const,
  // `Node` is where the app runs now, and `From` is its home.
  ...["away-drain", "away-loss", "away-failover", "away-further", "at-home"] as const,
] as const;

const newsFields = {
  At: str,
  Kind: oneOf(KINDS),
  /** The stacks, and the services outside all stacks, that it concerns. */
  Apps: list(str),
  /** Names, because an entry outlives its service and its node. */
  Service: opt(str),
  Node: opt(str),
  /** A volume or folder. For a deployment or a removal: what it serves to restore. */
  Data: opt(str),
  Author: opt(str),
  /** The error. A backup, a restore or a move without one has succeeded. */
  Reason: opt(str),
  /** An image, a number of replicas or a node, before and after. */
  From: opt(str),
  To: opt(str),
  /** A deployment's version, its result, and the services that it has changed. */
  Number: opt(int),
  Result: opt(oneOf(RESULTS)),
  /** Why the version brings back an earlier one. */
  Cause: opt(VersionCause),
  /** For a safe update, the services that it could not check. */
  Services: opt(list(str)),
  /** Set for repeats. `At` is then the time of the first one. */
  Count: opt(int),
  Last: opt(str),
};

const News = obj(newsFields);
/** An entry that is not stored yet. */
export type News = Infer<typeof News>;

/** What another feature adds to the history. */
export interface NewsFeature extends StoredFeature {
  /** For a table of the feature: the news of a created or updated object. */
  readonly news?: { readonly [T in TableName]?: (change: Applied<T>, view: View) => News[] };
}

export const Happening = obj({ ...metaFields, ...newsFields });
export type Happening = Infer<typeof Happening>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    happening: Happening;
  }
}

/** An entry of `GET /fleet/history`. */
export interface HistoryEntry {
  readonly ID: string;
  readonly Time: string;
  /** The time of the last repeat. */
  readonly Until: string;
  readonly Count: number;
  readonly Kind: News["Kind"];
  readonly Apps: readonly string[];
  readonly Service: string;
  readonly Node: string;
  readonly Sentence: string;
  readonly Failed: boolean;
}

/** An entry of the public answer of `GET /fleet/history`. */
interface PublicEntry {
  readonly ID: string;
  readonly Time: string;
  readonly Until: string;
  readonly Count: number;
  readonly Kind: string;
  readonly Apps: readonly string[];
  readonly Service: string;
  readonly Node: string;
  readonly Sentence: string;
  readonly Failed: boolean;
}

export function publicEntry(entry: HistoryEntry): PublicEntry {
  const { ID, Time, Until, Count, Kind, Apps, Service, Node, Sentence, Failed } = entry;
  return { ID, Time, Until, Count, Kind, Apps, Service, Node, Sentence, Failed };
}
