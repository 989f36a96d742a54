/** The part of a repository check that reads data back, and compares it with its checksums. */
import { shortResticId } from "../../repository/model/restic_ids.ts";
import { isInSubset, nextSubset } from "../core/read_rounds.ts";
import type { Inspection } from "../check_calls.model.ts";
import type { ReadRound } from "../../records/model/repository_check.ts";
import type { RepositoryReader } from "../../repository/adapters/repository_reader.ts";
import { checkFiles, type CheckOutcome, checkPackList } from "./restic_check.ts";
import { withStandIns } from "./stand_ins.ts";

/** restic's usual size of a pack, for an estimate. */
const PACK_BYTES = 16 * 2 ** 20;
/**
 * If `restic check` cannot read a subset, its packs are read with a run of restic each. A subset with
 * more packs than this stays unread until the repository is repaired.
 */
const MAX_SINGLE_PACKS = 100;

interface ReadOutcome extends Pick<CheckOutcome, "failure" | "isComplete"> {
  /** The round with the subset that was read. Undefined if no subset was read to its end. */
  readonly round: ReadRound | undefined;
}

/** Runs `restic check`, and lets it read as much data as the request says. */
export async function checkAndReadData(
  reader: RepositoryReader,
  request: Inspection,
): Promise<ReadOutcome> {
  const round = await roundToRead(reader, request);
  const { failure, isComplete } = await checkFiles(reader, round ? subsetFlags(round) : []);
  if (!round) return { failure, isComplete, round: undefined };
  const isRead = isComplete || await readPastDamage(reader, round);
  return { failure, isComplete, round: isRead ? round : undefined };
}

/** The round, with `Done` set to the subset that this check reads. Undefined if it reads none. */
async function roundToRead(
  reader: RepositoryReader,
  { read, at, known, dailyBytes }: Inspection,
): Promise<ReadRound | undefined> {
  if (read === "nothing") return undefined;
  // A complete read is a round with a single subset.
  if (read === "all") return { StartedAt: at, Shares: 1, Done: 1, LastAt: at, Bytes: 0 };
  // This notes the packs that are cut short. An error in reading one of them would otherwise look
  // like a failure of the network.
  await checkPackList(reader);
  // New damage is reported at once. The leader then asks for the subset again.
  const hasNewDamage = reader.bad.size > 0 && !known?.Damage;
  if (hasNewDamage) return undefined;
  const bytes = await repositoryBytes(reader, known?.Round?.Bytes ?? 0);
  return nextSubset(known?.Round, { LastAt: at, Bytes: bytes }, dailyBytes);
}

/**
 * The size of the repository's data. If damage keeps restic from counting, returns `lastBytes`, or
 * an estimate if that is 0.
 */
async function repositoryBytes(reader: RepositoryReader, lastBytes: number): Promise<number> {
  let bytes = lastBytes;
  const onLine = (line: string): void => {
    const total = /"total_size":(\d+)/.exec(line)?.[1];
    if (total !== undefined) bytes = Number(total);
  };
  const result = await reader.attempt(["stats", "--json", "--mode", "raw-data"], { onLine });
  if (result === "done" || bytes !== 0) return bytes;
  const packs = await reader.list("pack");
  return packs.length * PACK_BYTES;
}

function subsetFlags(round: ReadRound): string[] {
  return [`--read-data-subset=${round.Done}/${round.Shares}`];
}

/** Reads a subset after damage has ended `restic check` early. Returns whether it was read. */
async function readPastDamage(reader: RepositoryReader, round: ReadRound): Promise<boolean> {
  // Without a bad file, something else has ended the run, such as the network.
  if (reader.bad.size === 0) return false;
  const packs = await reader.list("pack");
  const subset = packs.filter((id) => isInSubset(id, round) && !reader.bad.has(shortResticId(id)));
  if (!reader.hasBadIndex()) {
    // "Stand-ins" are dummies of the bad packs in restic's cache, which let the run go past them.
    const outcome = await withStandIns(
      reader,
      (standInReader) => checkFiles(standInReader, subsetFlags(round)),
    );
    if (outcome.isComplete) return true;
  }
  // The last resort is to read the subset's packs one by one.
  if (subset.length > MAX_SINGLE_PACKS) return false;
  await reader.verify("pack", subset);
  return true;
}

/**
 * Notes in the reader the packs whose bytes an earlier check has found changed. Only reading shows
 * such a change, so the pack stays bad until it is gone or is read again.
 * @param round has the subset that this check has read
 */
export async function keepChangedPacks(
  reader: RepositoryReader,
  request: Inspection,
  round: ReadRound | undefined,
): Promise<void> {
  // If a person has limited the daily reading, the check after a repair reads no subset. It reads
  // just the changed packs, because the person may have copied sound ones back.
  const readsEachPack = request.isAfterRepair && request.dailyBytes !== undefined;
  for (const file of request.known?.Damage?.Files ?? []) {
    if (file.Kind !== "pack" || file.Flaw !== "changed") continue;
    const wasReadAgain = round && isInSubset(file.ID, round);
    if (wasReadAgain) continue;
    const isGone = reader.bad.get(shortResticId(file.ID))?.Flaw === "missing";
    if (isGone) continue;
    if (readsEachPack && await reader.isSound(file)) continue;
    reader.bad.set(shortResticId(file.ID), file);
  }
}
