/**
 * restic must write a lock and a new index before it deletes anything, so it cannot clean up a full
 * disk. A repository in a folder therefore has a "reserve": a file that holds this room, and is
 * deleted when the room is needed.
 */
import { randomBytes } from "node:crypto";
import { RESERVE } from "@/src/features/volumes/replace/adapters/repository_files.ts";
import { silentMounts } from "@/src/features/volumes/disks/adapters/silent_mounts.ts";

const MIB = 1024 * 1024;
const MAX_RESERVE_MIB = 1024;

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
