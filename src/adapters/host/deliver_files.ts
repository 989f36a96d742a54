/**
 * Writes a project's files to a folder of the node. A running container can put links anywhere in
 * that folder, so each step goes through the descriptor of an open folder and follows no link.
 */
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { basename, dirname } from "node:path";
import { MAX_PACKED_MIB, MIB } from "../../model/packed_files.ts";
import type { PackedEntry } from "../../model/packed_files.ts";

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
/** The calls below block, so the agent gets a turn after this many files. */
const FILES_PER_TURN = 50;
const UNFINISHED = ".fleet-unfinished";

/** The digest and the attributes of each delivered file, by path. */
export type Delivered = ReadonlyMap<string, readonly [digest: string, attributes: string]>;

export const digestOf = (bytes: Uint8Array | string): string =>
  createHash("sha256").update(bytes).digest("hex");

/**
 * Brings `root` up to date. A file is replaced or removed only while it is as `before` says, so
 * nothing that a service has written is lost. The folders above `root` are created, and must not be
 * links.
 * @returns the next `before`, and the changed entries that were left out for this reason
 */
export async function deliverFiles(
  root: string,
  entries: readonly PackedEntry[],
  before: Delivered = new Map(),
): Promise<{ delivered: Delivered; skipped: string[] }> {
  const at = (path: string) => path === "" ? root : `${root}/${path}`;
  const [delivered, skipped] = [new Map(before), [] as string[]];
  const wanted = new Set(entries.filter(({ kind }) => kind !== "folder").map(({ path }) => path));
  for (const [path, [digest]] of before) {
    if (wanted.has(path)) continue;
    inFolder(at(path), false, (name) => digestAt(name) === digest && Deno.removeSync(name));
    delivered.delete(path);
  }
  for (const [i, entry] of entries.entries()) {
    if (i % FILES_PER_TURN === 0) await new Promise((resolve) => setTimeout(resolve));
    const { path, kind, mode, uid, gid, bytes } = entry;
    const [old, next] = [before.get(path), [digestOf(bytes), `${mode} ${uid} ${gid}`] as const];
    const isDone = inFolder(at(path), path === "", (name) => {
      const now = digestAt(name);
      if (now !== undefined && (kind === "folder" || old?.join() === next.join())) return true;
      if (now !== undefined && now !== old?.[0]) return now === next[0];
      write(name, entry);
      return true;
    });
    if (!isDone) skipped.push(at(path));
    else if (kind !== "folder") delivered.set(path, next);
  }
  return { delivered, skipped };
}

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
  if (!info) return undefined;
  if (info.isSymbolicLink()) return digestOf(fs.readlinkSync(name));
  if (!info.isFile() || info.size > MAX_PACKED_MIB * MIB) return "";
  const fd = fs.openSync(name, O_NOFOLLOW | O_NONBLOCK);
  try {
    const bytes = new Uint8Array(info.size + 1);
    return digestOf(bytes.subarray(0, fs.readSync(fd, bytes, 0, bytes.length, 0)));
  } finally {
    fs.closeSync(fd);
  }
}

function write(name: string, { kind, mode, uid, gid, bytes }: PackedEntry): void {
  const finish = (fd: number) => {
    try {
      if (kind === "file") fs.writeFileSync(fd, bytes);
      fs.fchownSync(fd, uid, gid);
      fs.fchmodSync(fd, mode);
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
  if (kind === "link") Deno.symlinkSync(new TextDecoder().decode(bytes), fresh);
  else finish(fs.openSync(fresh, "wx", 0o600));
  Deno.renameSync(fresh, name);
}
