/**
 * The messages of one pass over several volumes and folders:
 *
 *     target: Hello                source: freezes the containers, if the pass is the last one
 *     for each name:
 *       source: Part, and then the paths in doubt if there are any
 *       target: Want "rsync"       source: Offered, with a ticket (any number of times)
 *       target: Want "next"
 *     source: thaws, and sends Verdict. It can also send a Verdict in place of any other message.
 */
import { bool, int, labels, list, obj, oneOf, opt, str } from "../../../model/json.ts";
import type { Infer } from "../../../model/json.ts";
import { Parent } from "./reading/parents.ts";

/** `bases` has, for each name, the listing that the target's data was last compared with. */
export const Hello = obj({ bases: list(str) });

export const Part = obj({
  doubts: oneOf(["none", "listed", "all"]),
  listing: str,
  isFile: bool,
  holes: bool,
  diskBytes: int,
  facts: obj({
    labels,
    bytes: opt(int),
    files: opt(int),
    birth: opt(str),
    firstBirth: opt(str),
    lastBirth: opt(str),
    parents: opt(list(Parent)),
  }),
});
export type Part = Infer<typeof Part>;

export const Want = obj({ want: oneOf(["rsync", "next"]) });
export const Offered = obj({ port: int, ticket: str, certificate: str });
/** `problem` is empty if the pass is good. */
export const Verdict = obj({ problem: str, isTooLong: bool });
