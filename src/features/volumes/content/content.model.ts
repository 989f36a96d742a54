/** The facts by which two states of the same data are compared, in backups and standby copies. */
import { type Infer, obj, opt, str, uint } from "@/src/model/json.ts";

/** What the leader knows of the data's past. A snapshot's tags store it. */
export const Lineage = obj({
  /** Changes with every move and restore, which give all files new creation times. */
  generation: opt(str),
  /** Changes when other data takes the place of the data, and outlasts moves and restores. */
  origin: opt(str),
});

export type Lineage = Infer<typeof Lineage>;

/** The facts about one volume or folder that two of its states are compared by. */
export const Content = obj({
  ...Lineage.entries,
  bytes: opt(uint),
  files: opt(uint),
  /** The share of `bytes` and `files` that is logs which databases recycle. */
  logBytes: opt(uint),
  logFiles: opt(uint),
  /** The creation time of the data's folder. */
  birth: opt(str),
  /** The first and the last creation time among the entries at the top of the folder. */
  firstBirth: opt(str),
  lastBirth: opt(str),
});

export type Content = Infer<typeof Content>;
