/**
 * Reads a project's file or folder on this node for the leader, which finds and stores its edits.
 */
import { examinePath } from "@/src/adapters/host/project_files.ts";
import { digestOf } from "@/src/base/digest.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { contentDigest, PART_CHARS, unpack } from "@/src/model/project_files/packed_files.ts";
import type { FileContent } from "../model/file_calls.ts";

/** The limit of a config. A secret or config is one object, and so one piece. */
const MAX_PLAIN_KIB = 1_000;

interface ContentRequest {
  readonly path: string;
  /** True for the archive of a mounted file or folder, and false for a plain secret or config. */
  readonly isPacked: boolean;
  /** The relative paths of the folders whose files are left out. */
  readonly hollow: readonly string[];
  /** The digests of the contents that the cluster has. */
  readonly known: readonly string[];
  readonly piece: number;
}

/** Reads the path anew for each piece, so it also finds a file that an editor has replaced. */
export async function readContent(request: ContentRequest): Promise<FileContent> {
  const { path, isPacked, hollow, known, piece } = request;
  const found = await examinePath(path, Deno.readFile, hollow);
  const { state, packed, obstacle = "is not readable" } = found;
  if (state === "missing") return { State: "absent" };
  if (packed === undefined) return { State: "unfit", Obstacle: obstacle };
  const [root, ...inside] = unpack(Uint8Array.fromBase64(packed));
  const isEmpty = inside.every((entry) => hollow.some((path) => overlaps(path, entry.path)));
  if (root!.kind === "folder" && isEmpty) return { State: "absent" };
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

/**
 * Whether the contents at a path differ from the copy that the cluster has stored at deployment.
 * False for a missing or empty path. The files in the `hollow` folders do not count.
 */
export async function isEdited(
  path: string,
  copyDigest: string,
  hollow: readonly string[] = [],
): Promise<boolean> {
  const { state, packed } = await examinePath(path, Deno.readFile, hollow);
  if (state !== "filled") return false;
  // Contents that cannot be packed, as when they have grown too large, are not those of the copy.
  if (!packed) return true;
  return await contentDigest(unpack(Uint8Array.fromBase64(packed))) !== copyDigest;
}
