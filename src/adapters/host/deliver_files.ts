/**
 * Writes a project's files to a folder of the node. A running container can put links anywhere in
 * that folder, so each step goes through the descriptor of an open folder and follows no link.
 */
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { basename, dirname } from "node:path";
import {
  MAX_PACKED_DEPTH,
  MAX_PACKED_MIB,
  MIB,
  type PackedEntry,
} from "../../model/project_files/packed_files.ts";
import { FleetError } from "../../base/errors.ts";

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
/** The calls below block, so the agent gets a turn after this time. */
const TURN_MS = 10;
const UNFINISHED = ".fleet-unfinished";

/** The digest and the attributes of each delivered file, by path. */
export type Delivered = ReadonlyMap<string, readonly [digest: string, attributes: string]>;

export const digestOf = (bytes: Uint8Array | string): string =>
  createHash("sha256").update(bytes).digest("hex");

interface Earlier {
  readonly files: Delivered;
  /** Gives the folder for the files that leave `root`. Called at most once. */
  readonly aside: () => string;
}

/**
 * Brings `root` up to date. A file is replaced or removed only while it is as `earlier` says, so
 * nothing that a service has written is lost. It is set aside, because it may be the last copy. The
 * folders above `root` are created, and must not be links.
 * @returns the next `files`, and the changed entries that were left out
 * @throws FleetError invalid if the folders are too deep
 */
export async function deliverFiles(
  root: string,
  entries: readonly PackedEntry[],
  earlier?: Earlier,
): Promise<{ delivered: Delivered; skipped: string[] }> {
  if ([root, ...entries.map(({ path }) => path)].some(isTooDeep)) {
    throw new FleetError(
      "invalid",
      `the project's files have more than ${MAX_PACKED_DEPTH} levels of folders: put them into the image`,
    );
  }
  let turnMs = performance.now();
  const takeTurns = async () => {
    if (performance.now() - turnMs < TURN_MS) return;
    await new Promise((resolve) => setTimeout(resolve));
    turnMs = performance.now();
  };
  const at = (path: string, top = root) => path === "" ? top : `${top}/${path}`;
  const before: Delivered = earlier?.files ?? new Map();
  let aside: string | undefined;
  const setAside = (name: string, path: string) =>
    inFolder(at(path, aside ??= earlier!.aside()), true, (to) => move(name, to));
  const [delivered, skipped] = [new Map(before), [] as string[]];
  const wanted = new Set(entries.filter(({ kind }) => kind !== "folder").map(({ path }) => path));
  for (const [path, [digest]] of before) {
    if (wanted.has(path)) continue;
    await takeTurns();
    inFolder(at(path), false, (name) => digestAt(name) === digest && setAside(name, path));
    delivered.delete(path);
  }
  for (const entry of entries) {
    await takeTurns();
    const { path, kind, mode, uid, gid, bytes } = entry;
    const [old, next] = [before.get(path), [digestOf(bytes), `${mode} ${uid} ${gid}`] as const];
    const isDone = inFolder(at(path), path === "", (name) => {
      const now = digestAt(name);
      if (now !== undefined && (kind === "folder" || old?.join() === next.join())) return true;
      if (now !== undefined && now !== old?.[0]) return now === next[0];
      if (now !== undefined && now !== next[0] && !setAside(name, path)) return false;
      write(name, entry);
      return true;
    });
    if (!isDone) skipped.push(at(path));
    else if (kind !== "folder") delivered.set(path, next);
  }
  return { delivered, skipped };
}

/**
 * Creates an entry, unless something has its path. A file is whole on the disk before it has its name.
 * @returns false if a link or a file is in the place of a folder above it
 */
export function addEntry(path: string, entry: PackedEntry): boolean {
  return !isTooDeep(path) && inFolder(path, false, (name) => {
        if (!infoOf(name)) write(name, entry, true);
        return true;
      }) === true;
}

const isTooDeep = (path: string): boolean => path.split("/").length > MAX_PACKED_DEPTH;

/** Calls `act` with a safe name for `path`. Does nothing if a part above it is not a folder. */
function inFolder<T>(path: string, creates: boolean, act: (name: string) => T): T | undefined {
  let fd = fs.openSync("/", O_DIRECTORY);
  try {
    for (const part of dirname(path).split("/").filter(Boolean)) {
      const name = `/proc/self/fd/${fd}/${part}`;
      if (creates && !infoOf(name)) Deno.mkdirSync(name, { mode: 0o755 });
      if (!infoOf(name)?.isDirectory()) return undefined;
      const inner = fs.openSync(name, O_DIRECTORY | O_NOFOLLOW);
      fs.closeSync(fd);
      fd = inner;
    }
    return act(`/proc/self/fd/${fd}/${basename(path)}`);
  } finally {
    fs.closeSync(fd);
  }
}

const infoOf = (name: string) => fs.lstatSync(name, { throwIfNoEntry: false });

/** Undefined if nothing has the name, and empty for anything that no project can have sent. */
function digestAt(name: string): string | undefined {
  const info = infoOf(name);
  const bytes = info && bytesAt(name, info);
  return bytes ? digestOf(bytes) : info && "";
}

function bytesAt(name: string, info: fs.Stats): Uint8Array | undefined {
  if (info.isSymbolicLink()) return new TextEncoder().encode(fs.readlinkSync(name));
  if (!info.isFile() || info.size > MAX_PACKED_MIB * MIB) return undefined;
  const fd = fs.openSync(name, O_NOFOLLOW | O_NONBLOCK);
  try {
    const bytes = new Uint8Array(info.size + 1);
    return bytes.subarray(0, fs.readSync(fd, bytes, 0, bytes.length, 0));
  } finally {
    fs.closeSync(fd);
  }
}

/** Moves a file or link. After a crash, at least one of the two names has it. */
function move(name: string, to: string): boolean {
  try {
    fs.renameSync(name, to);
  } catch (error) {
    if ((error as { code?: string }).code !== "EXDEV") throw error;
    const info = fs.lstatSync(name);
    const { mode, uid, gid } = info;
    const [kind, bytes] = [info.isFile() ? "file" : "link", bytesAt(name, info)] as const;
    if (!bytes) return false;
    write(to, { path: "", kind, mode: mode & 0o777, uid, gid, bytes });
    for (const written of kind === "file" ? [to, dirname(to)] : [dirname(to)]) {
      using file = Deno.openSync(written);
      file.syncSync();
    }
    // A service may have written to the file meanwhile.
    if (digestAt(name) !== digestOf(bytes)) return false;
    Deno.removeSync(name);
  }
  return true;
}

function write(name: string, { kind, mode, uid, gid, bytes }: PackedEntry, syncs = false): void {
  const finish = (fd: number) => {
    try {
      if (kind === "file") fs.writeFileSync(fd, bytes);
      fs.fchownSync(fd, uid, gid);
      fs.fchmodSync(fd, mode);
      if (syncs) fs.fsyncSync(fd);
    } finally {
      fs.closeSync(fd);
    }
  };
  if (kind === "folder") {
    Deno.mkdirSync(name);
    return finish(fs.openSync(name, O_DIRECTORY | O_NOFOLLOW));
  }
  const fresh = `${dirname(name)}/${UNFINISHED}`;
  if (infoOf(fresh)) Deno.removeSync(fresh);
  if (kind === "link") {
    Deno.symlinkSync(new TextDecoder().decode(bytes), fresh);
    fs.lchownSync(fresh, uid, gid);
  } else finish(fs.openSync(fresh, "wx", 0o600));
  Deno.renameSync(fresh, name);
}
