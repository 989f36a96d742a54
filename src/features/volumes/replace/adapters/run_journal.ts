/**
 * Carries out a journal of swaps. Every step can be repeated, so after a kill or a power cut the
 * next agent runs the journal again.
 */
import { basename, dirname } from "node:path";
import { syncDirectory } from "@/src/adapters/host/replace_file.ts";
import { FleetError } from "@/src/base/errors.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { writeNote } from "../../disks/adapters/own_folder.ts";
import { HashSet } from "./hash_set.ts";
import { OpenFolder } from "../../disks/adapters/open_folder.ts";
import { isDirectory, makeParents } from "../../disks/adapters/path_facts.ts";
import { makeWorkFolder } from "../../disks/adapters/work_folders.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { writeAndFlush } from "../../disks/adapters/written_disks.ts";
import { moveIn, moveOut } from "./swap_entries.ts";
import { activeSwaps, isLost, type Journal, type NumberedSwap, workFoldersOf } from "./journal.ts";

/**
 * Takes all steps of the journal, and then renames it to `finished`, for the clean-up.
 * @throws FleetError unavailable; the journal then stays for the next attempt
 */
export async function runJournal(record: string, journal: Journal): Promise<void> {
  const swaps = activeSwaps(journal);
  const lost = swaps.find(({ swap }) => isLost(swap));
  if (lost) {
    throw new FleetError(
      "unavailable",
      `the new data of ${lost.swap.path} is missing: mount its disk, or begin a new restore`,
    );
  }
  // The mark `cleared` says that all old files are out. Without it, a second attempt would take
  // new files for old ones.
  if (!exists(`${record}/cleared`)) {
    await writeAndFlush(workFoldersOf(journal), async () => {
      for (const swap of swaps) await takeSourceTree(swap);
      for (const swap of swaps) await moveOldFilesOut(record, swap);
    });
    writeNote(`${record}/cleared`, true);
  }
  await writeAndFlush(workFoldersOf(journal), async () => {
    for (const swap of swaps) await moveNewFilesIn(swap);
    for (const [link, target] of Object.entries(journal.links)) ensureLink(link, target);
  });
  for (const { path, value } of journal.receipts) writeNote(path, value);
  Deno.renameSync(`${record}/journal`, `${record}/finished`);
  syncDirectory(record);
}

/** Renames the tree `taken` to `staged`, if the swap has one and no attempt has done that yet. */
async function takeSourceTree(numbered: NumberedSwap): Promise<void> {
  const { taken, staged, hasCopies } = numbered.swap;
  // If the data is one unchanged file, an earlier attempt has moved `staged` on to the old tree.
  if (hasCopies && exists(oldTreeOf(numbered))) return;
  if (taken && !exists(staged!)) await rename(taken, staged!);
}

/** Moves the files that do not stay to the old tree. Without `aside`, it DELETES them. */
async function moveOldFilesOut(record: string, numbered: NumberedSwap): Promise<void> {
  const { swap, index } = numbered;
  const stayingFile = `${record}/staying-${index}`;
  const staying = new HashSet(exists(stayingFile) ? await Deno.readFile(stayingFile) : undefined);
  if (swap.aside === undefined) return await moveOut(swap, staying);
  await moveOut(swap, staying, {
    path: oldTreeOf(numbered),
    folders: swap.before,
    copies: swap.hasCopies ? swap.staged : undefined,
  });
}

/** Moves the new files in, and then gives the tree of old files its place as set-aside data. */
async function moveNewFilesIn(numbered: NumberedSwap): Promise<void> {
  const { swap } = numbered;
  await moveIn(swap, swap.staged, swap.after);
  if (swap.aside === undefined || !exists(oldTreeOf(numbered))) return;
  makeWorkFolder(dirname(swap.aside));
  await rename(oldTreeOf(numbered), swap.aside);
}

/** The tree that collects the old files until the new ones are in place. */
const oldTreeOf = ({ swap, index }: NumberedSwap): string => `${swap.work}/old-${index}`;

async function rename(from: string, to: string): Promise<void> {
  // `move` ignores a missing tree, which must fail the swap before it takes the old data away.
  Deno.lstatSync(from);
  using source = OpenFolder.at(dirname(from));
  using target = OpenFolder.at(dirname(to));
  await source.move(bytePath(basename(from)), target, bytePath(basename(to)));
}

/**
 * Creates a symbolic link. An existing link that leads elsewhere is replaced if `target` is a
 * folder. Anything else at that path stays.
 */
function ensureLink(link: string, target: string): void {
  if (exists(link)) {
    const leadsThere = exists(`${link}/.`) && Deno.realPathSync(link) === target;
    if (leadsThere || !isDirectory(target) || !Deno.lstatSync(link).isSymlink) return;
    Deno.removeSync(link);
  }
  makeParents(link);
  Deno.symlinkSync(target, link);
}

/** Gives each area's top folder its time again, which work folders inside it have changed. */
export function resetTimes(journal: Journal): void {
  for (const { swap } of activeSwaps(journal)) {
    // The path "" is the top folder. Its facts are its owner, mode and time.
    const facts = swap.after[""];
    if (!facts) continue;
    using folder = OpenFolder.at(swap.path);
    folder.setFacts(facts);
  }
}
