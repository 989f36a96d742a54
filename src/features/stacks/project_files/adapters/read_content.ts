/** Reads a project's file or folder on this node for the leader, which stores its edits. */
import { examinePath } from "@/src/adapters/host/project_files.ts";
import { digestOf } from "@/src/base/digest.ts";
import { PART_CHARS, unpack } from "@/src/model/project_files/packed_files.ts";
import type { FileContent } from "../model/file_content.ts";

/** The limit of a config. A secret or config is one object, and so one piece. */
const MAX_PLAIN_KIB = 1_000;

interface ContentRequest {
  readonly path: string;
  /** True for the archive of a mounted file or folder, and false for a plain secret or config. */
  readonly isPacked: boolean;
  /** The digests of the contents that the cluster has. */
  readonly known: readonly string[];
  readonly piece: number;
}

/** Reads the path anew for each piece, so it also finds a file that an editor has replaced. */
export async function readContent(request: ContentRequest): Promise<FileContent> {
  const { path, isPacked, known, piece } = request;
  const { state, packed, obstacle = "is not readable" } = await examinePath(path, Deno.readFile);
  if (state === "missing") return { State: "absent" };
  if (packed === undefined) return { State: "unfit", Obstacle: obstacle };
  const [root, ...inside] = unpack(Uint8Array.fromBase64(packed));
  if (root!.kind === "folder" && inside.length === 0) return { State: "absent" };
  if (!isPacked && root!.kind === "folder") return { State: "unfit", Obstacle: "is a folder" };
  if (!isPacked && root!.bytes.length > MAX_PLAIN_KIB * 1024) {
    return { State: "unfit", Obstacle: `has more than ${MAX_PLAIN_KIB} KiB` };
  }
  const content = isPacked ? packed : root!.bytes.toBase64();
  const Digest = await digestOf(content);
  if (known.includes(Digest)) return { State: "known", Digest };
  const pieceChars = isPacked ? PART_CHARS : content.length;
  const end = (piece + 1) * pieceChars;
  const Piece = content.slice(piece * pieceChars, end);
  return { State: "new", Digest, Piece, IsLast: end >= content.length };
}
