import { pack } from "@/src/model/project_files/packed_files.ts";

/** A packed folder in base64, with a file for each name. */
export function packedFolder(files: Readonly<Record<string, string>>, mode = 0o644): string {
  const owner = { uid: 0, gid: 0 };
  return pack([
    { path: "", kind: "folder", mode: 0o755, ...owner, bytes: new Uint8Array() },
    ...Object.entries(files).map(([path, text]) =>
      ({ path, kind: "file", mode, ...owner, bytes: new TextEncoder().encode(text) }) as const
    ),
  ]).toBase64();
}
