/**
 * Frees room in a full repository. restic must write a lock and a new index before it deletes
 * anything, so a repository in a folder has a file that holds this room.
 */
import { randomBytes } from "node:crypto";
import { factsOf } from "../../../base/errors.ts";
import { RESERVE } from "./repository_files.ts";
import type { Restic } from "./restic.ts";
import { silentMounts } from "./silent_mounts.ts";

const MIB = 1024 * 1024;
const MAX_RESERVE_MIB = 1024;
/** restic deletes a partly used pack after it has copied the rest. Each step makes room for the next. */
const REPACK_STEPS = ["20M", "40M", "80M", "250M", "1G", "4G", "16G", "64G"];

/** A reserve is only a help, so its failure fails nothing. */
async function inFolder(
  url: string,
  signal: AbortSignal,
  work: () => Promise<void>,
): Promise<void> {
  if (url.startsWith("/")) await silentMounts.during([url], signal, work).catch(() => {});
}

export const releaseReserve = (url: string, signal: AbortSignal): Promise<void> =>
  inFolder(url, signal, () => Deno.remove(`${url}/${RESERVE}`));

/** Keeps the reserve larger than the index, as far as it fits. */
export const ensureReserve = (url: string, signal: AbortSignal): Promise<void> =>
  inFolder(url, signal, async () => {
    let bytes = MIB / 2;
    for await (const { name } of Deno.readDir(`${url}/index`)) {
      bytes += (await Deno.lstat(`${url}/index/${name}`)).size;
    }
    const [path, count] = [`${url}/${RESERVE}`, Math.min(Math.ceil(bytes / MIB), MAX_RESERVE_MIB)];
    const old = await Deno.lstat(path).catch(() => undefined);
    if (old && old.size >= count * MIB) return;
    // A container that shares the folder could have put a link there.
    if (old) await Deno.remove(path);
    using file = await Deno.open(path, { write: true, createNew: true, mode: 0o600 });
    // Zeros take no room on a file system that compresses.
    for (let i = 0; i < count; i++) await file.write(randomBytes(MIB));
  });

/** Deletes the data that no snapshot needs, in steps if the room is short. */
export async function pruneRepository(
  restic: Restic,
  url: string,
  signal: AbortSignal,
): Promise<void> {
  const prune = (...flags: string[]) => restic.command(["prune", ...flags], { signal });
  const fits = (...flags: string[]) =>
    prune(...flags).then(() => true, (error: unknown) => {
      if (!factsOf(error)?.isRepositoryFull) throw error;
      return false;
    });
  if (await fits()) return;
  await releaseReserve(url, signal);
  await prune("--max-repack-size", "0");
  for (const size of REPACK_STEPS) {
    if (await fits("--max-repack-size", size)) continue;
    // This deletes the copies that the failed step has left.
    await prune("--max-repack-size", "0");
    break;
  }
  await ensureReserve(url, signal);
}
