/**
 * Makes standby copies that have arrived the current ones. Each volume or folder has a `place`, a
 * directory in fleet's own folder `own`. There the tree `next` becomes `current`, and `current`
 * becomes `previous`. If the source seems to have lost data, the old copy is set aside instead,
 * which keeps it for a later restore.
 */
import { dirname } from "node:path";
import { syncDirectory } from "../../../../adapters/host/replace_file.ts";
import type { CopyLosses } from "../../../../model/data/data_loss.ts";
import { newAside } from "../../set_aside/adapters/entries.ts";
import {
  copyTree,
  discardTree,
  exists,
  flush,
  isEmpty,
  removeTree,
} from "../../disks/adapters/folders.ts";
import { linkParts } from "../../disks/adapters/mirror.ts";
import { notesIn, readNote, writeNote } from "../../inventory/adapters/own_folder.ts";
import { lossBetween } from "../../backups/save/core/compare_content.ts";
import type { CopyFacts, CopyNote } from "./kept_copies.ts";
import { copyNote, currentCopy, lossesOf } from "./kept_copies.ts";

/** A complete copy in the tree `next` of its place. */
export interface ArrivedCopy {
  readonly name: string;
  readonly place: string;
  readonly facts: CopyFacts;
}

/**
 * A journal entry for one volume or folder. The old copy becomes `previous`, or goes to `aside`.
 */
interface JournalEntry {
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
  const isLoss = copies.some(wouldLoseData);
  if (isLoss) await unshare(copies.map(({ place }) => `${place}/next`));
  for (const { place } of copies) await removeStaleTrees(place);
  await flush(own);
  const now = new Date().toISOString();
  const journal = copies.map((copy) => journalEntryOf(own, copy, { isLoss, now }));
  // Once this journal is written, `finishKeeping` does all its renames, even after a crash.
  writeNote(`${own}/keeping/${crypto.randomUUID()}`, journal);
  finishKeeping(own);
  for (const { place } of copies) await discardTree(`${place}/trash`);
  return lossesOf(copies);
}

/** Whether the current copy has data that the source seems to have lost since. */
function wouldLoseData({ place, facts }: ArrivedCopy): boolean {
  const current = currentCopy(place);
  if (current === undefined || isEmpty(current)) return false;
  return isEmpty(`${place}/next`) || hasLostData(copyNote(place).current ?? {}, facts);
}

/**
 * Whether the data was emptied, replaced or has shrunk a lot between two copies. `lossBetween`
 * compares creation times only within one `generation`, which here is one source node.
 */
const hasLostData = (old: CopyFacts, now: CopyFacts): boolean =>
  !!lossBetween({ ...old, generation: old.from ?? "" }, { ...now, generation: now.from ?? "" });

/**
 * Copies the trees, so that they share no hard-linked files with the old copies. Otherwise tasks
 * would write into the set-aside copy after a failover.
 */
async function unshare(trees: readonly string[]): Promise<void> {
  const parts = trees.map((from) => ({ from, to: `${from}.own` }));
  for (const { from, to } of parts) await copyTree(from, to);
  // The trees were copied one by one, so the hard links between them must be made again.
  await linkParts(parts, new AbortController().signal);
  for (const { from, to } of parts) {
    await removeTree(from);
    await Deno.rename(to, from);
  }
}

/**
 * Deletes the trees that earlier transfers have left. `trash` is a former `previous`, and `before`
 * a former `next` that a transfer has built anew. `old` stays while it is the only copy.
 */
async function removeStaleTrees(place: string): Promise<void> {
  await removeTree(`${place}/trash`);
  await removeTree(`${place}/before`);
  if (exists(`${place}/current`)) await removeTree(`${place}/old`);
}

function journalEntryOf(
  own: string,
  { name, place, facts }: ArrivedCopy,
  { isLoss, now }: { readonly isLoss: boolean; readonly now: string },
): JournalEntry {
  const old = copyNote(place).current ?? { at: now };
  if (!isLoss || !currentCopy(place)) return { place, note: { current: facts, previous: old } };
  const aside = newAside(own, name, old.at ?? now, { kind: "copy", labels: old.labels ?? {} });
  return { place, note: { current: facts }, aside };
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
function rotateTrees({ place, note, aside }: JournalEntry): void {
  const old = currentCopy(place);
  if (exists(`${place}/next`)) {
    if (old) {
      if (exists(`${place}/previous`)) Deno.renameSync(`${place}/previous`, `${place}/trash`);
      Deno.renameSync(old, aside ?? `${place}/previous`);
    }
    Deno.renameSync(`${place}/next`, `${place}/current`);
  }
  writeNote(`${place}/note.json`, note);
}
