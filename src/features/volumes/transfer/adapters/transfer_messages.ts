/**
 * The messages between the source and the target of a transfer. One pass goes like this:
 *
 *     target: Hello                source: freezes the containers, if the pass is the last one
 *     for each part:
 *       source: Part, and then the paths in doubt if there are any, and then `batches` times Batch
 *       target: Want "rsync"       source: Offered, with a ticket (any number of times)
 *       target: Want "next"
 *     source: thaws, and sends Verdict. It can also send a Verdict in place of any other message.
 */
import { bool, type Infer, int, labels, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { Parent } from "../../disks/adapters/parents.ts";

/** The target's first message. */
export const Hello = obj({
  /**
   * For each part, the name of the source's file listing that the target's data was last compared
   * with.
   */
  bases: list(str),
  /**
   * Whether the source may send only the changes that its watch of the file system has reported.
   * A target of 0.3.0 leaves this out, and also understands neither batches nor progress.
   */
  mayWatch: opt(bool),
  /** Asks the source to fail the pass if watched parts change during it. */
  verifies: opt(bool),
});
export type Hello = Infer<typeof Hello>;

/** Describes one volume or folder of the source. */
export const Part = obj({
  /**
   * Which paths are in doubt, and so must be copied whatever their size and time.
   * - `none`, `all`: no path, or every path.
   * - `listed`: the paths in the next message.
   * - `unchanged`, `changes`: like `none` and `listed`, but a watch of the file system has reported
   *   them. So the target need not compare the other paths at all.
   */
  doubts: oneOf(["none", "listed", "all", "unchanged", "changes"]),
  /** Whether the source watches the part, and so relies on this pass to leave an exact copy. */
  isWatched: opt(bool),
  /** How many Batch messages follow. */
  batches: opt(int),
  /** The name of this pass's file listing, which the target sends in the next Hello. */
  listing: str,
  isFile: bool,
  /** Whether there may be sparse files. */
  holes: bool,
  diskBytes: int,
  /** The target stores these with the copy. */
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

/**
 * Hard links and removed paths of a part. A link says that `path` is the same file as `first` in
 * the earlier part with the index `part`. Paths have one character for each byte.
 */
export const Batch = obj({
  links: list(obj({ path: str, part: int, first: str })),
  removed: list(str),
});
/** This many of the longest paths fit into a frame. */
export const BATCH_ENTRIES = 200;

/** The target asks for a run of rsync on the current part, or for the next part. */
export const Want = obj({ want: oneOf(["rsync", "next"]) });
/** What the target needs to open the connection for one run of rsync. */
export const Offered = obj({ port: int, ticket: str, certificate: str });
/**
 * The result of a pass. `problem` is empty on success. `isTooLong` means that the freeze timed out.
 */
export const Verdict = obj({ problem: str, isTooLong: bool, pauseMs: opt(int) });
