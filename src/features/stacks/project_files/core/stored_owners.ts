/**
 * Only root can give a file to another user, so the files of a checkout belong to the person who
 * has made it. The containers must still see the owners that they had.
 */
import { pack, unpack } from "@/src/model/project_files/packed_files.ts";

/**
 * Gives each entry the owner that the stored copy has at the same path. A new entry gets the owner
 * of the copy's root. All archives are in base64.
 */
export function withStoredOwners(packed: string, stored: string): string {
  const entries = unpack(Uint8Array.fromBase64(stored));
  const byPath = new Map(entries.map((entry) => [entry.path, entry]));
  const owned = unpack(Uint8Array.fromBase64(packed)).map((entry) => {
    const { uid, gid } = byPath.get(entry.path) ?? entries[0]!;
    return { ...entry, uid, gid };
  });
  return pack(owned).toBase64();
}
