/** Creates files for the command line. It loses no file, and needs no root and no Linux. */
import { dirname } from "node:path";
import type { PackedEntry } from "../../model/project_files/packed_files.ts";

/** Whether the path is free, has this entry already, or has something else. */
export async function compareEntry(
  path: string,
  { kind, bytes }: PackedEntry,
): Promise<"missing" | "same" | "other"> {
  const info = await maybeLstat(path);
  if (!info) return "missing";
  if (kind === "folder") return info.isDirectory ? "same" : "other";
  if (kind === "link") {
    const target = info.isSymlink ? await Deno.readLink(path) : undefined;
    return target === new TextDecoder().decode(bytes) ? "same" : "other";
  }
  if (!info.isFile || info.size !== bytes.length) return "other";
  const present = await Deno.readFile(path);
  return present.every((byte, i) => byte === bytes[i]) ? "same" : "other";
}

/**
 * Creates the entries in their order, and the folders above them. They belong to the calling user,
 * unless root asks with `keepsOwners` for the entries' own.
 * @param entries by their absolute paths
 * @throws if something has one of the paths
 */
export async function createEntries(
  entries: ReadonlyMap<string, PackedEntry>,
  { keepsOwners = false } = {},
): Promise<void> {
  for (const [path, { kind, bytes }] of entries) {
    await Deno.mkdir(dirname(path), { recursive: true });
    if (kind === "link") await Deno.symlink(new TextDecoder().decode(bytes), path);
    else if (kind === "folder") await Deno.mkdir(path, { mode: 0o700 });
    else await Deno.writeFile(path, bytes, { createNew: true, mode: 0o600 });
  }
  if (Deno.build.os === "windows") return;
  // The modes come last and from the inside, because a folder's mode may forbid writing.
  for (const [path, { kind, mode, uid, gid }] of [...entries].toReversed()) {
    if (kind === "link") continue;
    if (keepsOwners && Deno.uid() === 0) await Deno.chown(path, uid, gid);
    await Deno.chmod(path, mode);
  }
}

/** Whether the calling user can create a file that the user `uid` can read, whatever its mode. */
export const canCreateFor = (uid: number): boolean =>
  uid === 0 || Deno.uid() === 0 || Deno.uid() === uid;

/** What has the path. For a link, also if it leads to a file or a folder, that is `link`. */
export async function kindAt(path: string): Promise<PackedEntry["kind"] | "other" | "missing"> {
  const info = await maybeLstat(path);
  if (!info) return "missing";
  if (info.isSymlink) return "link";
  if (info.isDirectory) return "folder";
  return info.isFile ? "file" : "other";
}

/** Moves a file or a link to the free path `kept`. */
export async function setAside(path: string, kept: string): Promise<void> {
  await Deno.mkdir(dirname(kept), { recursive: true, mode: 0o700 });
  await Deno.rename(path, kept);
}

/**
 * Gives a file new content, after it has copied the old to the free path `kept`. It stays the same
 * file, so it keeps its owner and mode, and a container that mounts it alone sees the change.
 */
export async function rewriteFile(path: string, bytes: Uint8Array, kept: string): Promise<void> {
  await Deno.mkdir(dirname(kept), { recursive: true, mode: 0o700 });
  using copy = await Deno.open(kept, { write: true, createNew: true, mode: 0o600 });
  await Deno.writeFile(kept, await Deno.readFile(path));
  await copy.sync();
  await Deno.writeFile(path, bytes);
}

function maybeLstat(path: string): Promise<Deno.FileInfo | undefined> {
  return Deno.lstat(path).catch((error: unknown) => {
    const { NotFound, NotADirectory } = Deno.errors;
    if (error instanceof NotFound || error instanceof NotADirectory) return undefined;
    throw error;
  });
}
