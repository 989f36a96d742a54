/** Packs one file or folder of a restored project for the node that writes it. */
import { pack } from "@/src/model/project_files/packed_files.ts";

export const PRIVATE = 0o600;

export const PUBLIC = 0o644;

export const EXECUTABLE = 0o755;

/** An item's content: an archive in Base64, whose only entry is the file or folder itself. */
export function packed(
  content: string | Uint8Array,
  mode: number,
  kind: "file" | "folder" = "file",
): string {
  const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
  return pack([{ path: "", kind, mode, uid: 0, gid: 0, bytes }]).toBase64();
}
