/**
 * Deletes snapshots and unused data, also from a full repository. restic must write a lock and a
 * new index before it deletes anything. A repository in a folder therefore has a "reserve": a file
 * that holds this room. If the room is needed, this deletes the reserve, and works in small steps.
 */
import { cp } from "node:fs/promises";
import { factsOf } from "@/src/base/errors.ts";
import type { Restic } from "./restic.ts";
import { silentMounts } from "@/src/features/volumes/disks/adapters/silent_mounts.ts";
import { listSnapshots } from "./snapshot_list.ts";
import { randomBytes } from "node:crypto";
import { RESERVE } from "@/src/features/volumes/replace/adapters/repository_files.ts";

/** The most snapshots that one restic command removes. */
const MAX_FORGOTTEN = 1_000;
/**
 * A pack is a file with many pieces of data. To free a partly used pack, restic first copies the
 * used pieces. These are the limits for that copying; each step makes room for the next.
 */
const REPACK_STEPS = ["20M", "40M", "80M", "250M", "1G", "4G", "16G", "64G"];
/** Deletes only wholly unused packs. The limit is 1 byte, because 0 is no limit in restic 0.12. */
const NO_REPACK = ["--max-repack-size", "1"];
const MIB = 1024 * 1024;
const MAX_RESERVE_MIB = 1024;

/** Whether the error says that the repository is full, and the repository is a folder. */
function isFullFolder(url: string, error: unknown): boolean {
  return Boolean(factsOf(error)?.isRepositoryFull) && url.startsWith("/");
}

/**
 * Removes snapshots, but not their data. If a folder has no room for restic's lock, this deletes
 * the snapshots' files itself, which is all that `restic forget` does.
 */
export async function forgetSnapshots(
  restic: Restic,
  { url, ids }: { readonly url: string; readonly ids: readonly string[] },
  signal: AbortSignal,
): Promise<void> {
  for (let at = 0; at < ids.length; at += MAX_FORGOTTEN) {
    const batch = ids.slice(at, at + MAX_FORGOTTEN);
    await restic.command(["forget", ...batch], { signal }).catch((error: unknown) => {
      if (!isFullFolder(url, error)) throw error;
      return silentMounts.during([url], signal, async () => {
        for (const id of batch) await Deno.remove(`${url}/snapshots/${id}`);
      });
    });
  }
}

/**
 * Deletes unused packs if the repository has no room even for a new index. restic runs on a "twin":
 * a temporary folder with a copy of the index, and links to the rest of the repository. So it
 * deletes the real packs, but writes its new index to the twin. The real index still serves every
 * backup, and the next prune corrects it.
 */
async function pruneBesideIndex(restic: Restic, url: string, signal: AbortSignal): Promise<void> {
  const twin = await Deno.makeTempDir({ prefix: "fleet-prune-" });
  try {
    for (const name of ["config", "data", "keys", "locks", "snapshots"]) {
      await Deno.symlink(`${url}/${name}`, `${twin}/${name}`);
    }
    const copy = () => cp(`${url}/index`, `${twin}/index`, { recursive: true, dereference: true });
    await silentMounts.during([url], signal, copy);
    // A restic that saw no snapshots behind the link would delete all data.
    const seen = await listSnapshots(restic, { args: ["--repo", twin], signal });
    if (seen.length > 0) await restic.command(["prune", "--repo", twin, ...NO_REPACK], { signal });
  } finally {
    await Deno.remove(twin, { recursive: true });
  }
}

/** Deletes the data that no snapshot needs, in steps if the room is short. */
export async function pruneRepository(
  restic: Restic,
  url: string,
  signal: AbortSignal,
): Promise<void> {
  if (await pruneIfRoom(restic, [], signal)) return;
  await releaseReserve(url, signal);
  await deleteUnusedPacks(restic, url, signal);
  await repackInSteps(restic, signal);
  await ensureReserve(url, signal);
}

/** Returns false if the repository had no room for the work. */
async function pruneIfRoom(
  restic: Restic,
  flags: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  try {
    await restic.command(["prune", ...flags], { signal });
    return true;
  } catch (error) {
    if (!factsOf(error)?.isRepositoryFull) throw error;
    return false;
  }
}

/** Deletes the packs of which nothing is used. This needs room only for a new index. */
async function deleteUnusedPacks(restic: Restic, url: string, signal: AbortSignal): Promise<void> {
  try {
    await restic.command(["prune", ...NO_REPACK], { signal });
  } catch (error) {
    if (!isFullFolder(url, error)) throw error;
    // This node's disk may be full too. The next prune then reports the repository.
    await pruneBesideIndex(restic, url, signal).catch(() => {});
    await restic.command(["prune", ...NO_REPACK], { signal });
  }
}

/** Frees partly used packs in growing steps, until a step has no room. */
async function repackInSteps(restic: Restic, signal: AbortSignal): Promise<void> {
  for (const size of REPACK_STEPS) {
    if (await pruneIfRoom(restic, ["--max-repack-size", size], signal)) continue;
    // This deletes the copies that the failed step has left.
    await restic.command(["prune", ...NO_REPACK], { signal });
    return;
  }
}

export const releaseReserve = (url: string, signal: AbortSignal): Promise<void> =>
  tryInFolder(url, signal, () => Deno.remove(`${url}/${RESERVE}`));

/** Keeps the reserve larger than restic's index, as far as the disk has room. */
export const ensureReserve = (url: string, signal: AbortSignal): Promise<void> =>
  tryInFolder(url, signal, async () => {
    const sizeMib = await neededReserveMib(url);
    const path = `${url}/${RESERVE}`;
    const old = await Deno.lstat(path).catch(() => undefined);
    if (old && old.size >= sizeMib * MIB) return;
    // The file is made anew, because a container with this folder could have put a link there.
    if (old) await Deno.remove(path);
    using file = await Deno.open(path, { write: true, createNew: true, mode: 0o600 });
    // The bytes are random, because zeros take no room on a file system that compresses.
    for (let i = 0; i < sizeMib; i++) await file.write(randomBytes(MIB));
  });

async function neededReserveMib(url: string): Promise<number> {
  let bytes = MIB / 2;
  for await (const { name } of Deno.readDir(`${url}/index`)) {
    bytes += (await Deno.lstat(`${url}/index/${name}`)).size;
  }
  return Math.min(Math.ceil(bytes / MIB), MAX_RESERVE_MIB);
}

/**
 * Runs work on the reserve if the repository is a folder. A reserve is optional, so errors are
 * ignored. `silentMounts` makes the work fail, and not hang, if a file server does not answer.
 */
async function tryInFolder(
  url: string,
  signal: AbortSignal,
  work: () => Promise<void>,
): Promise<void> {
  if (url.startsWith("/")) await silentMounts.during([url], signal, work).catch(() => {});
}
