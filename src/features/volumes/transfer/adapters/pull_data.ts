/** The target's side of one pass of a transfer between two nodes. */
import { exists } from "../../disks/adapters/folders.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { walk } from "../../disks/adapters/walk.ts";
import { Part, Verdict } from "./transfer_messages.ts";
import { measured } from "@/src/adapters/host/progress.ts";
import { type Landing, type Pass, pullPart } from "./pull_part.ts";
import { receiveChanges, receiveMessage } from "./source_messages.ts";

/**
 * Runs one pass, and returns the source's description of each part.
 * @throws FleetError timeout if the containers were frozen for too long; unavailable
 */
export async function pullData(pass: Pass, landings: readonly Landing[]): Promise<Part[]> {
  const { channel, isLast, verifies, signal } = pass;
  // A last pass into a missing tree needs all files, not only those that a watch has reported.
  const mayWatch = !isLast || landings.every(({ directory }) => exists(`${directory}/next`));
  await channel.send({ bases: landings.map(({ base }) => base), mayWatch, verifies });
  const parts: Part[] = [];
  const trees: string[] = [];
  for (const landing of landings) {
    const part = await receiveMessage(channel, Part, signal);
    const changes = await receiveChanges(channel, part, signal);
    if (!isLast) await landing.checkSpace(part.diskBytes);
    // `earlier` lets this part make its hard links to files of the parts before it.
    const pull = () => pullPart(pass, landing, { changes, isFile: part.isFile, earlier: trees });
    // The source is idle while rsync reads a large file here, so it must hear of the progress. A
    // source of 0.3.0, which sends no `isWatched`, would not understand that.
    const reportsProgress = isLast && part.isWatched !== undefined;
    const pulled = reportsProgress ? measured(pull, () => channel.sendProgress()) : pull();
    trees.push(await pulled);
    await channel.send({ want: "next" });
    parts.push(part);
  }
  // The verdict is the source's last message. By then its containers run again.
  const { pauseMs = 0 } = await receiveMessage(channel, Verdict, signal);
  pass.onThaw?.(pauseMs);
  // Only a move verifies, and a move needs no counts.
  if (verifies) return parts;
  return await withFileCounts(parts, trees, signal);
}

/**
 * The source does not count the files of a watched part. A standby copy needs the counts, and
 * counting in the received `trees` costs no time of the freeze.
 */
async function withFileCounts(
  parts: readonly Part[],
  trees: readonly string[],
  signal: AbortSignal,
): Promise<Part[]> {
  const counted = [...parts];
  for (const [i, part] of parts.entries()) {
    if (part.facts.files !== undefined) continue;
    counted[i] = { ...part, facts: { ...part.facts, ...await countsOf(trees[i]!, signal) } };
  }
  return counted;
}

/** Counts the entries of a tree that are not folders, and adds up their sizes. */
async function countsOf(
  tree: string,
  signal: AbortSignal,
): Promise<{ files: number; bytes: number }> {
  const counts = { files: 0, bytes: 0 };
  await walk([bytePath(tree)], { only: ["!", "-type", "d"], signal }, ({ size }) => {
    counts.files++;
    counts.bytes += size;
  });
  return counts;
}
