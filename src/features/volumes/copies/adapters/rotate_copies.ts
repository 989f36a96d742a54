/**
 * Makes standby copies that have arrived the current ones: `next` becomes `current`, and `current`
 * becomes `previous`. If the source seems to have lost data, the old copy is set aside instead.
 */
import { dirname } from "node:path";
import { syncDirectory } from "@/src/adapters/host/replace_file.ts";
import type { CopyLosses } from "@/src/model/data/data_loss.ts";
import { listAside, newAside, removeAside } from "../../set_aside/adapters/entries.ts";
import { discardTree, exists, flush, removeTree } from "../../disks/adapters/folders.ts";
import { notesIn, readNote, writeNote } from "../../disks/adapters/own_folder.ts";
import { findLosses, lowMarkAfter, type NewLoss, remainingLosses } from "./find_copy_losses.ts";
import {
  type CopyFacts,
  type CopyNote,
  copyNote,
  currentCopy,
  lossesOf,
  presentCopy,
  stampOf,
} from "./kept_copies.ts";

/**
 * Of the set-aside copies of each volume or folder, this many of the oldest and of the newest stay.
 * So do the last good copies of data that is still lost.
 */
const OLDEST_KEPT = 2;
const NEWEST_KEPT = 3;

/** A complete copy in the tree `next` of its directory. */
export interface ArrivedCopy {
  readonly name: string;
  readonly directory: string;
  readonly facts: CopyFacts;
}

/**
 * A journal entry for one volume or folder. The old copy becomes `previous`, or goes to `aside`.
 */
interface JournalEntry {
  /** The copy's directory. The field is stored, so it keeps its name. */
  readonly place: string;
  readonly note: CopyNote;
  readonly aside?: string;
}

/**
 * Makes the trees `next` the current copies: all of them, or after a crash none. If any of the
 * sources has lost data, all old copies are set aside, because they are only of use together.
 * Returns the losses, also earlier ones, after which the data has not come back.
 */
export async function keepCopies(own: string, copies: readonly ArrivedCopy[]): Promise<CopyLosses> {
  const losses = await findLosses(copies);
  const setsAside = losses.some((loss) => loss !== undefined);
  // `trash` is a former `previous` that a crash has left.
  for (const { directory } of copies) await removeTree(`${directory}/trash`);
  await flush(own);
  const journal: JournalEntry[] = [];
  for (const [index, copy] of copies.entries()) {
    journal.push(await journalEntryOf(own, copy, { setsAside, loss: losses[index] }));
  }
  // Once this journal is written, `finishKeeping` does all its renames, even after a crash.
  writeNote(`${own}/keeping/${crypto.randomUUID()}`, journal);
  finishKeeping(own);
  for (const { directory } of copies) await discardTree(`${directory}/trash`);
  // This only frees room, so its failure does not fail the copy.
  if (setsAside) await removeSurplusAside(own, copies).catch(() => {});
  // The stamp comes last, because deleting a hard link changes the ctime of the file that stays.
  for (const { directory } of copies) await Deno.writeTextFile(stampOf(directory), "");
  return lossesOf(copies);
}

async function journalEntryOf(
  own: string,
  copy: ArrivedCopy,
  { setsAside, loss }: { readonly setsAside: boolean; readonly loss: NewLoss | undefined },
): Promise<JournalEntry> {
  const { name, directory, facts } = copy;
  const now = new Date().toISOString();
  const old = copyNote(directory).current ?? { at: now };
  const common = { current: facts, low: await lowMarkAfter(copy, facts.at ?? now) };
  if (!setsAside || !presentCopy(directory)) {
    // Without a whole old copy, no tree is the state of the time `old.at`.
    const previous = presentCopy(directory) ? old : undefined;
    return { place: directory, note: { ...common, previous, losses: remainingLosses(copy) } };
  }
  const aside = newAside(own, name, old.at ?? now, { kind: "copy", labels: old.labels ?? {} });
  const losses = remainingLosses(copy, loss && { ...loss, aside });
  return { place: directory, note: { ...common, losses }, aside };
}

async function removeSurplusAside(own: string, copies: readonly ArrivedCopy[]): Promise<void> {
  const neededTimes = lossesOf(copies).map(({ GoodAt }) => GoodAt);
  const entries = listAside(own).filter(({ kind, isLastGood }) => kind === "copy" && !isLastGood);
  for (const { name } of copies) {
    const surplus = entries.filter((aside) => aside.name === name)
      .slice(OLDEST_KEPT, -NEWEST_KEPT)
      .filter(({ id }) => !neededTimes.some((time) => id === `${name}@${time}`));
    for (const aside of surplus) await removeAside(aside);
  }
}

/** Finishes the journals of {@link keepCopies}. Must run before any other use of a copy. */
export function finishKeeping(own: string): void {
  for (const file of notesIn(`${own}/keeping`)) {
    for (const entry of readNote<JournalEntry[]>(file)!) rotateTrees(entry);
    Deno.removeSync(file);
    syncDirectory(dirname(file));
  }
}

/** Makes `next` the current copy. It is safe to repeat this after a crash at any point. */
function rotateTrees({ place: directory, note, aside }: JournalEntry): void {
  const old = currentCopy(directory);
  if (exists(`${directory}/next`)) {
    if (old) {
      if (exists(`${directory}/previous`)) {
        Deno.renameSync(`${directory}/previous`, `${directory}/trash`);
      }
      Deno.renameSync(old, aside ?? `${directory}/previous`);
    }
    Deno.renameSync(`${directory}/next`, `${directory}/current`);
  }
  writeNote(`${directory}/note.json`, note);
}
