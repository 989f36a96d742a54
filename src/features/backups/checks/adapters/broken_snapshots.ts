/**
 * Finds the "broken" snapshots of a damaged repository: those whose damage restic notices without
 * reading the files' data. A broken snapshot needs a tree that cannot be read, or a blob that the
 * repository's index lacks.
 */
import { kindOf } from "@/src/base/errors.ts";
import type { RepositoryReader } from "../../repository/adapters/repository_reader.ts";
import { checkFiles } from "./restic_check.ts";
import { withStandIns } from "./stand_ins.ts";
import { batches, type Query, search } from "./restic_find.ts";

/** Up to this many snapshots, bisecting takes no more runs of restic than a search. */
const MAX_BISECTED = 4;
/**
 * An id that no blob has. A search for it matches nothing, but makes `restic find` walk all trees
 * and name those that it cannot read.
 */
const NO_BLOB = "0".repeat(64);

/** Takes and returns short ids: the first eight characters of each id. */
export async function findBroken(
  reader: RepositoryReader,
  snapshots: readonly string[],
): Promise<Set<string>> {
  if (snapshots.length <= MAX_BISECTED) return new Set(await bisectBroken(reader, snapshots));
  if (await areWhole(reader, snapshots)) return new Set();
  // "Stand-ins" are dummies of the bad data files in restic's cache. With them, a run of restic
  // goes on past each bad file, and does not end at the first.
  return await withStandIns(reader, (standInReader) => searchBroken(standInReader, snapshots));
}

/** Lets `restic check` and `restic find` name the broken snapshots, in few runs. */
async function searchBroken(
  reader: RepositoryReader,
  snapshots: readonly string[],
): Promise<Set<string>> {
  const { unindexedBlobs } = await checkFiles(reader);
  const query: Query = { flag: "--blob", ids: [NO_BLOB, ...unindexedBlobs] };
  const broken = await search(reader, snapshots, query).then(
    ({ matching, unreadable }) => matching.union(unreadable),
    (error: unknown) => {
      if (kindOf(error) !== "corrupt") throw error;
      // Damage has ended the search. Bisecting then finds all broken snapshots.
      return new Set<string>();
    },
  );
  // This takes one run, unless the search has overlooked a snapshot.
  const overlooked = await bisectBroken(reader, snapshots.filter((id) => !broken.has(id)));
  return broken.union(new Set(overlooked));
}

/**
 * Finds the broken snapshots by testing halves of the list. If all are broken, that takes about two
 * runs of restic for each.
 */
async function bisectBroken(
  reader: RepositoryReader,
  snapshots: readonly string[],
): Promise<string[]> {
  if (await areWhole(reader, snapshots)) return [];
  if (snapshots.length === 1) return [...snapshots];
  const middle = Math.floor(snapshots.length / 2);
  return [
    ...await bisectBroken(reader, snapshots.slice(0, middle)),
    ...await bisectBroken(reader, snapshots.slice(middle)),
  ];
}

/** Uses `restic stats`, which fails at the first tree or blob that it cannot find. */
async function areWhole(reader: RepositoryReader, snapshots: readonly string[]): Promise<boolean> {
  for (const batch of batches(snapshots)) {
    const args = ["stats", "--mode", "raw-data", ...batch];
    if (await reader.attempt(args) === "damaged") return false;
  }
  return true;
}
