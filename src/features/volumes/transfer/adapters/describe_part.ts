/**
 * Makes the message in which the source of a transfer announces one part to the target: what may
 * have changed, and what the target must know to store the data.
 */
import { birthsIn } from "../../content/data_facts.adapters.ts";
import type { LocalVolume } from "../../inventory/adapters/engine_volumes.ts";
import type { Differences } from "../../freeze/adapters/differences.ts";
import { parentsOf } from "../../disks/adapters/parents.ts";
import type { Part } from "./transfer_messages.ts";

export interface OutgoingPart {
  readonly volume: LocalVolume;
  readonly changes: Differences;
}

/** The message that announces a part. `Part` in `transfer_messages.ts` explains its fields. */
export async function describePart(
  { volume: { folder, labels }, changes }: OutgoingPart,
  batches: number,
  isLive: boolean,
): Promise<Part> {
  const { listing, isWatched, totals, holes } = changes;
  const { diskBytes = 0, ...counts } = totals ?? {};
  const { isFile } = await Deno.stat(folder);
  // The owners and modes of the folders around the data, so that the target can create them alike.
  const parents = parentsOf(folder);
  // Creation times, by which the target notices that the data was replaced since its last copy.
  const births = isLive ? {} : await birthsIn(folder);
  const facts = { labels, parents, ...counts, ...births };
  const doubts = kindOfDoubts(changes);
  return { doubts, listing, isWatched, batches, isFile, holes, diskBytes, facts };
}

/**
 * Tells the target which paths it must copy again. "Doubts" are the paths that may have changed,
 * and undefined means all of them. `removed` is set only if a watch of the file system has reported
 * the changes. The target can then skip all other paths.
 */
function kindOfDoubts({ doubts, removed }: Differences): Part["doubts"] {
  if (doubts === undefined) return "all";
  if (removed) return doubts.length > 0 ? "changes" : "unchanged";
  return doubts.length > 0 ? "listed" : "none";
}
