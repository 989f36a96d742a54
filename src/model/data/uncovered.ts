/**
 * The record of uncovered data. It is stored with the result, so that people learn what a restore
 * cannot bring back.
 */
import { type Infer, obj, oneOf, opt, str } from "../json.ts";

/** A volume or folder of an app that a backup or a checkpoint lacks. */
export const Uncovered = obj({
  Name: str,
  /**
   * Why the data is left out.
   * - `excluded`: a person has left it out with `--exclude`.
   * - `shared`: a service outside the stack uses it too.
   * - `network`: it is on a network file system.
   * - `driver`: it has a driver or a file system of its own.
   * - `unfollowed`: it is labelled as shared, or is separate on each node.
   * - `new`: there was no known data to save.
   * - `log`: the backup lacks the log of an SQLite file that is mounted alone.
   */
  Reason: oneOf(["excluded", "shared", "network", "driver", "unfollowed", "new", "log"]),
  /** For `shared`, a service outside the stack that uses the data. */
  With: opt(str),
});
export type Uncovered = Infer<typeof Uncovered>;
