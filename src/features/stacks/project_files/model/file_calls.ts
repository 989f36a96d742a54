/** The questions to a node about a project's files, and about the containers that mount them. */
import { bool, list, obj, str, uint } from "@/src/model/json.ts";
import { callTable, maybe } from "@/src/model/calls/node_call.ts";
import { FileContent } from "./file_content.ts";
import { DetachedMount } from "./stale_files.ts";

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
