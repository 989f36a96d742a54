/** The questions to a node about a project's files, and about the containers that mount them. */
import { bool, type Infer, list, obj, oneOf, str, uint, variant } from "@/src/model/json.ts";
import { callTable, maybe } from "@/src/model/calls/node_call.ts";
import { DetachedMount } from "./stale_files.ts";

/** A node's answer about the content of a project's file or folder, in the format of its copy. */
export const FileContent = variant("State", [
  /** The content has one of the digests that the leader has sent. */
  obj({ State: oneOf(["known"]), Digest: str }),
  /** One piece of other content, in base64. `Digest` is that of all pieces together. */
  obj({ State: oneOf(["new"]), Digest: str, Piece: str, IsLast: bool }),
  /** The path is missing or an empty folder, as when its disk is not mounted. */
  obj({ State: oneOf(["absent"]) }),
  obj({ State: oneOf(["unfit"]), Obstacle: str }),
]);
export type FileContent = Infer<typeof FileContent>;

export const FILE_CALLS = callTable({
  /**
   * The mounts of running tasks that no longer show the file at their source path, for example
   * because an editor has replaced the file. An empty `stack` asks about all stacks.
   */
  "detached-mounts": {
    timeoutMs: 5_000,
    args: obj({ stack: maybe(str, "") }),
    answer: list(DetachedMount),
  },
  /** Whether a project's file or folder differs from the cluster's copy, which has `digest`. */
  "project-edited": {
    timeoutMs: 30_000,
    args: obj({ path: str, digest: str, hollow: maybe(list(str), []) }),
    answer: bool,
  },
  /** A piece of a project's file or folder, unless its content has one of the `known` digests. */
  "project-content": {
    timeoutMs: 30_000,
    args: obj({
      path: str,
      isPacked: bool,
      hollow: maybe(list(str), []),
      known: list(str),
      piece: uint,
    }),
    answer: FileContent,
  },
});
