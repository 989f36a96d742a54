/**
 * Lets one run of restic go past all bad packs. Before 0.17, restic tries each for a minute, so
 * `RepositoryReader` ends a run at the first one. A stand-in takes a bad pack's place in restic's
 * cache, so that restic fails at once and goes on.
 */
import { basename, dirname } from "node:path";
import { discardTree, exists, namesIn } from "@/src/features/volumes/disks/adapters/folders.ts";
import { isFullId, shortResticId } from "../../repository/model/restic_ids.ts";
import { cacheFolderOf, indexedPacks } from "./indexes.ts";
import type { RepositoryReader } from "../../repository/adapters/repository_reader.ts";

/** Larger than any pack. The file is sparse, so its zeros take no room. */
const STAND_IN_BYTES = 2 ** 30;
/** The folders of restic's cache. Each has a subfolder for the first two digits of an id. */
const CACHED_KINDS = ["data", "index", "snapshots"];

/**
 * Runs `work` with a reader whose cache has a stand-in for each bad pack. That cache is a temporary
 * copy, so no other run meets a stand-in.
 */
export async function withStandIns<T>(
  reader: RepositoryReader,
  work: (reader: RepositoryReader) => Promise<T>,
): Promise<T> {
  const original = await cacheFolderOf(reader);
  const cache = await Deno.makeTempDir({ dir: dirname(reader.cache), prefix: "stand-ins-" });
  try {
    const copy = `${cache}/${basename(original)}`;
    // `reader.bad` has the bad files under short ids. The index supplies each pack's full id.
    for await (const { id } of indexedPacks(reader)) {
      const path = `data/${id.slice(0, 2)}/${id}`;
      if (!reader.bad.has(shortResticId(id)) || exists(`${copy}/${path}`)) continue;
      await writeStandIn(reader, id, { from: `${original}/${path}`, to: `${copy}/${path}` });
    }
    await linkFiles(original, copy);
    return await work(reader.withCache(cache));
  } finally {
    await discardTree(cache);
  }
}

/**
 * Writes the stand-in at `to`: all bytes of the pack that can still be read, followed by zeros. The
 * bytes come from the cached copy at `from`, or else from the storage.
 */
async function writeStandIn(
  reader: RepositoryReader,
  id: string,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<void> {
  await Deno.mkdir(dirname(to), { recursive: true, mode: 0o700 });
  await Deno.writeTextFile(to, "");
  if (exists(from)) {
    await Deno.copyFile(from, to);
  } else if (reader.bad.get(shortResticId(id))?.Flaw !== "missing") {
    const { writable: output } = await Deno.open(to, { write: true });
    // If restic fails at the damage, the bytes that it has printed until then stay in the file.
    await reader.attempt(["cat", "pack", id, "--quiet", "--no-cache"], { output });
  }
  // restic's copies are read-only.
  await Deno.chmod(to, 0o600);
  // This extends the file with zeros.
  await Deno.truncate(to, STAND_IN_BYTES);
}

/** Fills the copy of the cache with hard links to the original's files. */
async function linkFiles(from: string, to: string): Promise<void> {
  for (const kind of CACHED_KINDS) {
    for (const prefix of namesIn(`${from}/${kind}`)) {
      const folder = `${kind}/${prefix}`;
      await Deno.mkdir(`${to}/${folder}`, { recursive: true, mode: 0o700 });
      const names = namesIn(`${from}/${folder}`).filter(isFullId);
      // A link fails where a stand-in is already, which is intended. Any other failure is harmless,
      // because restic then fetches that file from the storage.
      await Promise.allSettled(
        names.map((name) => Deno.link(`${from}/${folder}/${name}`, `${to}/${folder}/${name}`)),
      );
    }
  }
}
