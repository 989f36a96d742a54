/** Fetches the content of a project's file or folder from its node, unless the cluster has it. */
import { digestOf } from "@/src/base/digest.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import type { SeenFile } from "../model/seen_files.ts";
import { FILE_CALLS, type FileContent } from "../model/file_calls.ts";

/** Enough for the largest archive, with the list of its files. */
const MAX_PIECES = 12;

export type FetchedContent =
  | Exclude<FileContent, { State: "new" }>
  | { readonly State: "new"; readonly pieces: readonly string[] }
  /** Somebody has written to the path between two pieces. */
  | { readonly State: "changing" };

/** @param known the digests of the contents that the cluster has */
export async function fetchContent(
  link: NodeLink,
  { nodeId, Source: path, isPacked, hollow }: SeenFile,
  known: readonly string[],
  signal: AbortSignal,
): Promise<FetchedContent> {
  const pieces: string[] = [];
  for (let piece = 0; piece < (isPacked ? MAX_PIECES : 1); piece++) {
    const args = { path, isPacked, hollow, known, piece };
    const answer = await callNode(link, nodeId, FILE_CALLS["project-content"], args, { signal });
    if (answer.State !== "new") return answer;
    pieces.push(answer.Piece);
    if (!answer.IsLast) continue;
    const isWhole = await digestOf(pieces.join("")) === answer.Digest;
    return isWhole ? { State: "new", pieces } : { State: "changing" };
  }
  return { State: "unfit", Obstacle: "is too large" };
}
