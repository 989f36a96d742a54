/**
 * Measures a backup's data on this node. The final snapshot carries the sizes in its tags, so that
 * a later backup can notice a loss of data.
 */
import { FleetError } from "@/src/base/errors.ts";
import { tagsOf } from "../../repository/adapters/write_tags.ts";
import { lossBetween } from "@/src/features/volumes/content/compare_content.core.ts";
import {
  birthsIn,
  SizeCounter,
  type Sizes,
} from "@/src/features/volumes/content/data_facts.adapters.ts";
import { bytePath, isWithin, outermost } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { parentsOf } from "@/src/features/volumes/disks/adapters/parents.ts";
import { type Entry, walk } from "@/src/features/volumes/disks/adapters/walk.ts";
import type { Outcome, Source } from "./restic_backup.ts";
import { type Backup, dataOf } from "./backup_on_node.ts";
import type { Content } from "@/src/features/volumes/content/content.model.ts";

export interface Measurement {
  /** The tags for the final snapshot. */
  readonly tags: readonly string[];
  /** Counts no file twice, although one part can lie inside another. */
  readonly total: Sizes;
}

/** Counts the data's files and bytes. */
export function measureData(
  backup: Backup,
  source: Source,
  signal: AbortSignal,
): Promise<Measurement> {
  const roots = outermost(new Set(source.folders.map(bytePath)));
  return measureListed(backup, source, (take) => walk(roots, { signal }, take));
}

/** Like {@link measureData}, with the caller's walk. `list` must pass on each entry once. */
export async function measureListed(
  backup: Backup,
  { folders, skipped = [] }: Source,
  list: (take: (entry: Entry) => void) => Promise<unknown>,
): Promise<Measurement> {
  const total = new SizeCounter();
  const counted = folders.map((folder) => ({ top: bytePath(folder), counter: new SizeCounter() }));
  const skippedPaths = skipped.map(bytePath);
  await list((entry) => {
    if (skippedPaths.some((path) => isWithin(entry.path, path))) return;
    total.add(entry);
    for (const { top, counter } of counted) {
      if (isWithin(entry.path, top)) counter.add(entry);
    }
  });
  const parts = [];
  for (const [index, data] of dataOf(backup).entries()) {
    const path = folders[index]!;
    const content = { ...counted[index]!.counter.sizes, ...await birthsIn(path) };
    parts.push({ ...data, path, parents: parentsOf(path), content });
  }
  const isLive = false;
  return { tags: tagsOf(backup, parts, isLive), total: total.sizes };
}

/**
 * Fails if most of the data has vanished between its measurement and the freeze. The snapshot's
 * tags have the measured size, so the loss would stay unnoticed.
 */
export function checkNotEmptied(tagged: Content, { saved, files = 0, unread }: Outcome): void {
  // Unreadable files also make the snapshot smaller, but they have an error of their own.
  if (unread.length > 0 || !lossBetween(tagged, { bytes: saved.bytes, files })) return;
  throw new FleetError("unavailable", "most of the data was deleted meanwhile: try again");
}
