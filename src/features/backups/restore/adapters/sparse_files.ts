/**
 * Finds the files of a snapshot that have large holes, and writes them for a restic that would fill
 * the holes. A snapshot records no holes, but restic cuts every long run of zeros into the same blob.
 */
import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { basename, dirname } from "node:path";
import { advanced } from "@/src/adapters/host/progress.ts";
import { SparseWriter } from "@/src/adapters/host/sparse_writer.ts";
import { isOlder } from "@/src/base/versions.ts";
import { type BytePath, bytePath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { OpenFolder } from "@/src/features/volumes/disks/adapters/open_folder.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { readSnapshot } from "../../checks/adapters/restorable.ts";
import { byteArgument } from "../../repository/adapters/byte_arguments.ts";
import { eachByteLine } from "../../repository/adapters/exact_paths.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { parseTree, type Tree } from "../../repository/adapters/restic_format.ts";
import { entryOf, type Line } from "./listed_entry.ts";
import { isLocationAttribute } from "@/src/features/volumes/disks/adapters/location_attributes.ts";
import type { OpenEntry } from "@/src/features/volumes/disks/adapters/open_entry.ts";
import { AT, AT_FDCWD, cText, libc } from "@/src/features/volumes/disks/adapters/libc.ts";

/** restic's smallest chunk. */
const ZERO_BLOB_BYTES = 512 * 1024;
/** Each sparse file costs a run of restic, which smaller holes are not worth. */
const MIN_HOLE_BYTES = 8 * 1024 * 1024;
/** The first restic whose patterns can leave a file out of a restored folder. */
const NEGATING_RESTIC = "0.13";
/** `restic find` prints a path after this text, and then a line with the id of its folder's tree. */
const PATH_START = " ... in file ";
const TREE_LINE = /^ {5}\(tree ([0-9a-f]{64})\)$/;

export interface SparseFile {
  readonly holeBytes: number;
  /** The id of the tree that has the file's entry. */
  readonly tree: string;
}

/** By their paths in the snapshot. */
export type SparseFiles = ReadonlyMap<BytePath, SparseFile>;

/** A file's entry in a tree. */
interface Node extends Line {
  readonly links?: number;
  readonly device_id?: number;
  readonly extended_attributes?: readonly { name: string; value: string | null }[];
}

/**
 * Finds none if this node's restic cannot bring holes back.
 * @param largestBytes no wanted file is larger, which can spare the walk over the whole snapshot
 */
export async function findSparseFiles(
  restic: Restic,
  { snapshot, largestBytes }: { readonly snapshot: string; readonly largestBytes: number },
  signal: AbortSignal,
): Promise<SparseFiles> {
  if (largestBytes < MIN_HOLE_BYTES) return new Map();
  if (isOlder(await restic.version(signal), NEGATING_RESTIC)) return new Map();
  const zeroBlob = hash("sha256", new Uint8Array(ZERO_BLOB_BYTES));
  const args = ["find", "--no-lock", `--snapshot=${snapshot}`, "--blob", zeroBlob];
  const files = new Map<BytePath, SparseFile>();
  let path: BytePath | undefined;
  // restic names a file once for each use of the blob.
  await eachByteLine(restic, args, signal, (line) => {
    const tree = TREE_LINE.exec(line)?.[1];
    if (path === undefined) {
      if (line.startsWith(PATH_START)) path = line.slice(PATH_START.length);
    } else if (tree === undefined) {
      path += `\n${line}`;
    } else {
      files.set(path, { tree, holeBytes: (files.get(path)?.holeBytes ?? 0) + ZERO_BLOB_BYTES });
      path = undefined;
    }
  });
  // A path comes from the repository, and must not lead out of the restored files.
  return new Map(
    [...files].filter(([path, file]) =>
      file.holeBytes >= MIN_HOLE_BYTES && path === cleanPath(path)
    ),
  );
}

/** Writes each file to `target` + path, with its facts and its hard links. */
export async function writeSparseFiles(
  restic: Restic,
  { snapshot, target }: { readonly snapshot: string; readonly target: string },
  files: SparseFiles,
  signal: AbortSignal,
): Promise<void> {
  await Deno.mkdir(target, { recursive: true, mode: 0o700 });
  const top = await Deno.realPath(target);
  const firstNames = new Map<string, BytePath>();
  for (const [id, inTree] of Map.groupBy(files, ([, file]) => file.tree)) {
    const tree = await readTree(restic, id, signal);
    for (const [path] of inTree) {
      const node: Node = JSON.parse(String(tree.get(basename(path))));
      using folder = ensureFolder(top, dirname(path));
      const inode = (node.links ?? 1) > 1 ? `${node.device_id} ${entryOf(node).inode}` : path;
      const first = firstNames.get(inode);
      if (first !== undefined) {
        using firstFolder = ensureFolder(top, dirname(first));
        using firstFile = firstFolder.openFile(basename(first));
        if (tryHardLink(firstFile, folder, basename(path))) continue;
      }
      firstNames.set(inode, path);
      using file = folder.createFile(basename(path));
      await dumpInto(file.handle, restic, [snapshot, byteArgument(path)], signal);
      // A change of the owner removes capabilities, so the attributes come after it.
      file.takeFacts(entryOf(node), file);
      for (const { name, value } of node.extended_attributes ?? []) {
        maybeSetAttribute(file, bytePath(name), Uint8Array.fromBase64(value ?? ""));
      }
    }
  }
}

async function readTree(restic: Restic, id: string, signal: AbortSignal): Promise<Tree> {
  const chunks: Uint8Array[] = [];
  const onBytes = (bytes: Uint8Array) => void chunks.push(bytes);
  await restic.command(["cat", "blob", id, "--no-lock", "--quiet"], { signal, onBytes });
  return parseTree(Buffer.concat(chunks));
}

function ensureFolder(top: string, path: BytePath): OpenFolder {
  let folder = OpenFolder.at(top);
  for (const name of path.split("/").filter((name) => name !== "")) {
    using outer = folder;
    folder = outer.ensure(name);
  }
  return folder;
}

async function dumpInto(
  handle: string,
  restic: Restic,
  [snapshot, path]: readonly [string, string],
  caller: AbortSignal,
): Promise<void> {
  using file = await Deno.open(handle, { write: true });
  const writer = new SparseWriter(file);
  const failed = new AbortController();
  const output = new WritableStream<Uint8Array>({
    async write(bytes) {
      advanced();
      await writer.write(bytes).catch((error: unknown) => failed.abort(error));
    },
  });
  const signal = AbortSignal.any([caller, failed.signal]);
  await readSnapshot(restic, ["dump", snapshot, path], { signal, output });
  signal.throwIfAborted();
  await writer.finish();
}

/** Skips an attribute of the file's former place, and one that this disk refuses. */
function maybeSetAttribute(
  file: OpenEntry,
  name: string,
  value: Uint8Array<ArrayBuffer>,
): void {
  if (isLocationAttribute(name)) return;
  libc.setxattr(cText(bytePath(file.handle)), cText(name), value, BigInt(value.length), 0);
}

/** Gives the file another name. Returns false if the disk refuses. */
function tryHardLink(file: OpenEntry, folder: OpenFolder, name: string): boolean {
  const from = cText(bytePath(file.handle));
  const to = cText(`${bytePath(folder.handle)}/${name}`);
  return libc.linkat(AT_FDCWD, from, AT_FDCWD, to, AT.FOLLOW) === 0;
}
