/**
 * Finds the snapshots that need a bad file of the backup repository, after a check has found such
 * files and noted them in `reader.bad`.
 */
import { shortResticId } from "../../repository/model/restic_ids.ts";
import { indexedPacks } from "./indexes.ts";
import type { RepositoryReader } from "../../repository/adapters/repository_reader.ts";
import { findBroken } from "./broken_snapshots.ts";
import { snapshotsUsing } from "./restic_find.ts";

/**
 * Those of the snapshots that need a bad file, or data that the index lacks. A bad pack counts as
 * wholly lost, unless it is only cut short.
 * @param cutPackSizes for packs that are cut short, how many of their first bytes are left
 */
export async function damagedAmong(
  reader: RepositoryReader,
  snapshots: readonly string[],
  cutPackSizes: ReadonlyMap<string, number> = new Map(),
): Promise<Set<string>> {
  // With a bad index, restic opens no snapshot.
  if (reader.hasBadIndex()) return new Set(snapshots);
  // A snapshot is "broken" if restic notices its damage without a search for the bad packs.
  const broken = await findBroken(reader, snapshots);
  const unbroken = snapshots.filter((id) => !broken.has(id));
  const badPacks = [...reader.bad.values()]
    .filter((file) => file.Kind === "pack")
    .map((file) => shortResticId(file.ID));
  if (unbroken.length === 0 || badPacks.length === 0) return broken;
  try {
    return broken.union(await snapshotsUsing(reader, unbroken, { flag: "--pack", ids: badPacks }));
  } catch {
    // `find --pack` fails if it cannot read the pack's end. The index then tells which blobs the
    // packs had. That is only the second choice, because each index file can cost a run of restic.
    const blobs = await lostBlobs(reader, badPacks, cutPackSizes);
    return broken.union(await snapshotsUsing(reader, unbroken, { flag: "--blob", ids: blobs }));
  }
}

/** The ids of the blobs of data that were lost with these packs, according to the index. */
async function lostBlobs(
  reader: RepositoryReader,
  packs: readonly string[],
  cutPackSizes: ReadonlyMap<string, number>,
): Promise<string[]> {
  const pending = new Set(packs);
  const lost: string[] = [];
  for await (const pack of indexedPacks(reader)) {
    const id = shortResticId(pack.id);
    if (!pending.has(id)) continue;
    const intactBytes = cutPackSizes.get(id) ?? 0;
    for (const blob of pack.blobs) {
      if (blob.type === "data" && blob.offset + blob.length > intactBytes) lost.push(blob.id);
    }
    pending.delete(id);
    if (pending.size === 0) break;
  }
  return lost;
}
