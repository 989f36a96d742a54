/** The calls on an open file that Deno lacks. Names have one character for each byte. */
import { bytePath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { isLocationAttribute } from "@/src/features/volumes/disks/adapters/location_attributes.ts";
import type { OpenEntry } from "@/src/features/volumes/disks/adapters/open_entry.ts";
import type { OpenFolder } from "@/src/features/volumes/disks/adapters/open_folder.ts";
import { AT, AT_FDCWD, cText, libc } from "@/src/features/volumes/disks/adapters/libc.ts";

/** Skips an attribute of the file's former place, and one that this disk refuses. */
export function maybeSetAttribute(
  file: OpenEntry,
  name: string,
  value: Uint8Array<ArrayBuffer>,
): void {
  if (isLocationAttribute(name)) return;
  libc.setxattr(cText(bytePath(file.handle)), cText(name), value, BigInt(value.length), 0);
}

/** Gives the file another name. Returns false if the disk refuses. */
export function tryHardLink(file: OpenEntry, folder: OpenFolder, name: string): boolean {
  const from = cText(bytePath(file.handle));
  const to = cText(`${bytePath(folder.handle)}/${name}`);
  return libc.linkat(AT_FDCWD, from, AT_FDCWD, to, AT.FOLLOW) === 0;
}
