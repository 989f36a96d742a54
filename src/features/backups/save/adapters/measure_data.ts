/**
 * Measures a backup's data on this node. The final snapshot carries the sizes in its tags, so that
 * a later backup can notice a loss of data.
 */
import { FleetError } from "@/src/base/errors.ts";
import { tagsOf } from "../../repository/adapters/write_tags.ts";
import { lossBetween } from "@/src/features/volumes/content/compare_content.core.ts";
import { contentOf } from "@/src/features/volumes/content/data_facts.adapters.ts";
import { isWithin } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { parentsOf } from "@/src/features/volumes/disks/adapters/parents.ts";
import type { Outcome, Source } from "./restic_backup.ts";
import { type Backup, dataOf } from "./backup_on_node.ts";
import type { Content } from "@/src/features/volumes/content/content.model.ts";

/** Counts the data's files and bytes. Returns their sum, and the tags for the final snapshot. */
export async function measureData(
  backup: Backup,
  { folders, skipped }: Source,
  signal: AbortSignal,
): Promise<{ tags: string[]; total: Content }> {
  const parts = [];
  const total = { bytes: 0, files: 0, logBytes: 0, logFiles: 0 };
  for (const [index, data] of dataOf(backup).entries()) {
    const path = folders[index]!;
    const content = await contentOf(path, signal, skipped);
    parts.push({ ...data, path, parents: parentsOf(path), content });
    // The sum must count no file twice.
    const isRepeated = folders.indexOf(path) < index;
    const isNested = folders.some((other) => other !== path && isWithin(path, other));
    if (isRepeated || isNested) continue;
    total.bytes += content.bytes ?? 0;
    total.files += content.files ?? 0;
    total.logBytes += content.logBytes ?? 0;
    total.logFiles += content.logFiles ?? 0;
  }
  const isLive = false;
  return { tags: tagsOf(backup, parts, isLive), total };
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
