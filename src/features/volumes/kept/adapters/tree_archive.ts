/** Reads a tree on this node as the entries of one tar archive. */
import { basename, dirname } from "node:path";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { FleetError } from "@/src/base/errors.ts";
import { readTar, type TarItem } from "@/src/base/tar_stream.ts";
import { bytePath, foldersAbove, isWithin } from "../../disks/adapters/byte_paths.ts";
import { isDirectory } from "../../disks/adapters/path_facts.ts";
import { isWorkName } from "../../disks/adapters/work_folder_names.ts";

/**
 * Joins the `pieces` below one top entry.
 * @param pieces each folder or file, by its path below the data. That path is "" for the top.
 * @throws FleetError unavailable if a file cannot be read, or changes meanwhile
 */
export async function* treeItems(
  topName: string,
  pieces: Readonly<Record<string, string>>,
  signal: AbortSignal,
): AsyncGenerator<TarItem> {
  const outerFirst = Object.keys(pieces).sort()
    .map((inner) => ({ from: pieces[inner]!, top: bytePath(topName + inner) }));
  // The folders around the pieces that the archive does not have yet.
  const missingFolders = new Set(outerFirst.flatMap(({ top }) => foldersAbove(top)));
  for (const [index, { from, top }] of outerFirst.entries()) {
    for (const folder of foldersAbove(top).reverse()) {
      if (missingFolders.delete(folder)) yield plainFolder(folder);
    }
    const laterTops = outerFirst.slice(index + 1).map((piece) => piece.top);
    for await (const item of pieceItems(from, top, signal)) {
      // A piece has an empty placeholder where another piece was mounted.
      if (laterTops.some((later) => isWithin(item.path, later))) continue;
      missingFolders.delete(item.path);
      yield item;
    }
  }
}

function plainFolder(path: string): TarItem {
  const mtime = Math.floor(Date.now() / 1_000);
  return { path, type: "folder", size: 0, mode: 0o755, uid: 0, gid: 0, mtime, body: [] };
}

/** The entries of one folder or file without fleet's work folders, renamed to begin with `top`. */
async function* pieceItems(
  from: string,
  top: string,
  caller: AbortSignal,
): AsyncGenerator<TarItem> {
  const [folder, entry] = isDirectory(from) ? [from, "."] : [dirname(from), `./${basename(from)}`];
  const readerGone = new AbortController();
  const tar = new MeasuredCommand("tar", {
    args: ["-cf", "-", "--format=pax", "--hard-dereference", "--no-unquote", entry],
    cwd: folder,
    env: { LC_ALL: "C" },
    stdin: "null",
    stdout: "piped",
    stderr: "null",
    signal: AbortSignal.any([caller, readerGone.signal]),
  }).spawn();
  try {
    for await (const item of readTar(tar.stdout)) {
      const inner = item.path.slice(bytePath(entry).length);
      if (!inner.split("/").some(isWorkName)) yield { ...item, path: top + inner };
    }
    if ((await tar.status).success) return;
    throw new FleetError("unavailable", `${from} has changed or cannot be read: check its disk`);
  } finally {
    readerGone.abort();
    await tar.status;
  }
}
