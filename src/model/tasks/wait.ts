/**
 * The typed reason why a task does not start yet, with the ways out that a person has. The
 * scheduler gives one to a pending task, and a node to a task whose start it holds back.
 */
import { bool, type Infer, list, obj, oneOf, opt, str } from "../json.ts";

/**
 * One thing that a person can do to end a wait. `Text` is the advice, usually with a command. If
 * data is lost, the other fields give the same advice in a form that programs can read.
 */
const Way = obj({
  Text: str,
  /** The way gives up the data, or shares it. */
  Risky: opt(bool),
  /**
   * The source of the data with which the task would start:
   * - `copy`: a standby copy on another node.
   * - `backup`: a backup.
   * - `aside`: set-aside data, which a node has kept after a move or a restore.
   * - `older`: data that the task used earlier on `Node`. With `To`, the command moves it there.
   *   Without `To`, the command is a reset, after which the task starts on `Node`.
   * - `reset`: no source. The lost data is given up.
   */
  Kind: opt(oneOf(["copy", "backup", "aside", "older", "reset"])),
  /**
   * The volumes and folders. A reset's command lists all of them, other commands only the first.
   */
  Names: opt(list(str)),
  /** What was written after this time is lost. */
  At: opt(str),
  /** The name of the node that has the source. */
  Node: opt(str),
  /** The name of the node to which the data would move. */
  To: opt(str),
  /** Set-aside data has the id `NAME@TIME`. This is its `TIME`. */
  Aside: opt(str),
  /** The stack's name, if the source is a backup of a whole stack. */
  Stack: opt(str),
  /** What a person must do before the command works. */
  Needs: opt(str),
});
export type Way = Infer<typeof Way>;

/** Why a task waits. Programs decide by `Kind`, and people read {@link sentenceOf}. */
export const Wait = obj({
  Kind: oneOf([
    // No node suits the task. The kind names the most frequent refusal.
    "not-available",
    "resources",
    "constraints",
    "platform",
    "host-port",
    "plugin",
    "max-replicas",
    "mount",
    "network",
    "other",
    // The task waits for other services, or for its data.
    "dependency", // It waits for `Services`, by `depends_on` or to share with them.
    "data-busy", // Its data is being moved, copied or restored, or `Node` has yet to report.
    "data-no-room", // `Node` has its data, and cannot take it at the moment.
    "data-barred", // `Node` has its data, and is drained, paused or ruled out by the spec.
    "data-node-down",
    "data-node-removed",
    "data-missing", // The data is gone from `Node`.
    "data-other", // `Node` has other data in its place.
    "data-writer", // A container outside fleet, or a twin service, writes to its data.
    "data-unmounted", // Its node has not mounted the disk or share with its folder.
    "data-unheard", // The cluster was restored, and `Node` may have newer data than it knows of.
    "data-lost", // All machines were lost, and the data that `Node` had is not restored yet.
    "data-apart", // Its volumes are on different nodes.
    "data-of-sibling", // Each node has the data of another replica.
  ]),
  /** What is wrong, without the ways out. */
  Problem: str,
  /** The name of the node with the task's data. */
  Node: opt(str),
  Services: opt(list(str)),
  /** The command that ends the wait and loses nothing. */
  Command: opt(str),
  /** Other ways out, the best first. */
  Ways: opt(list(Way)),
});
export type Wait = Infer<typeof Wait>;

/**
 * The wait as one line for people: the problem, the command that ends it, and the other ways out.
 */
export function sentenceOf({ Problem, Command, Ways = [] }: Omit<Wait, "Kind">): string {
  const head = Command ? `${Problem}: ${Command}` : Problem;
  return [head, ...Ways.map((way) => way.Text)].join("; ");
}
