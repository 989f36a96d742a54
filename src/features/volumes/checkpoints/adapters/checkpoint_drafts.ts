/**
 * Copies data into checkpoints, in several passes. The copy is a draft until its last pass, which
 * runs after the app has stopped.
 */
import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { factsOf, FleetError } from "@/src/base/errors.ts";
import { flushNames } from "../../disks/adapters/flushes.ts";
import { discardTree, exists, flush } from "../../disks/adapters/folders.ts";
import type { StartHelper } from "../../patch/adapters/agent/helper_process.ts";
import { LocalCopy } from "../../patch/adapters/agent/local_copy.ts";
import { stampsOf } from "../../replace/adapters/compare_with_tree.ts";
import { diskOf, roomAt } from "../../disks/adapters/path_facts.ts";
import { makeWorkFolder } from "../../disks/adapters/work_folders.ts";
import { WrittenDisks } from "../../disks/adapters/written_disks.ts";
import { ballastsOf, draftOf, type Entry, markWhole, stampsFileOf } from "./checkpoint_entries.ts";

/** The second pass catches up with the changes during the first, which can take hours. */
const LIVE_PASSES = 2;
/** Enough room for the journal of an undo, and for the start of the old version. */
const MAX_BALLAST_BYTES = 32 * 1024 * 1024;

/** The entry of a checkpoint that is being made. */
export interface Draft extends Entry {
  /** The real path of the data that it copies. */
  readonly dataPath: string;
}

export class CheckpointDrafts {
  readonly #startHelper: StartHelper;
  /** One for each update under way. After a restart, the next pass compares all files. */
  readonly #copies = new Set<LocalCopy>();

  constructor(startHelper: StartHelper) {
    this.#startHelper = startHelper;
  }

  /** Copies the data while the app runs. @throws FleetError invalid if a disk fills up */
  async copyLive(own: string, drafts: readonly Draft[], signal: AbortSignal): Promise<void> {
    for (const draft of drafts) {
      // A copy that is not inside its entry needs a private folder of its own around it.
      const parentFolder = dirname(draft.note.tree);
      if (!exists(parentFolder)) makeWorkFolder(parentFolder);
    }
    await writeBallast(drafts);
    for (let pass = 0; pass < LIVE_PASSES; pass++) {
      await this.#pass(own, drafts, { isLive: true, signal });
    }
    for (const draft of drafts) await writeStamps(draft, signal);
  }

  /** Runs the last pass. No container may use the data meanwhile. */
  async copyStopped(own: string, drafts: readonly Draft[], signal: AbortSignal): Promise<void> {
    // The leader repeats this step if it has missed the answer. Tasks may have run since then, so a
    // checkpoint that is already whole becomes a draft again.
    for (const draft of drafts.filter(({ note }) => exists(note.tree))) {
      markWhole(draft, false);
      await this.forget(draft);
      await Deno.rename(draft.note.tree, draftOf(draft.note));
    }
    await this.#pass(own, drafts, { isLive: false, signal });
  }

  /** Turns drafts that have had their last pass into whole checkpoints. */
  async commit(drafts: readonly Draft[]): Promise<void> {
    for (const draft of drafts) {
      await Deno.rename(draftOf(draft.note), draft.note.tree);
      await flushNames(dirname(draft.note.tree));
      markWhole(draft, true);
    }
    for (const draft of drafts) await this.forget(draft);
  }

  /** Ends the copying into an entry's draft, and drops what is known of its earlier passes. */
  async forget(entry: Entry): Promise<void> {
    for (const copy of this.#copies) {
      if (!copy.parts.some(({ to }) => to === draftOf(entry.note))) continue;
      await copy[Symbol.asyncDispose]();
      this.#copies.delete(copy);
    }
  }

  async close(): Promise<void> {
    for (const copy of this.#copies) await copy[Symbol.asyncDispose]();
    this.#copies.clear();
  }

  /** Brings the drafts up to date, and flushes them. `isLive` means that the app still runs. */
  async #pass(
    own: string,
    drafts: readonly Draft[],
    options: { readonly isLive: boolean; readonly signal: AbortSignal },
  ): Promise<void> {
    const copy = await this.#copyOf(own, drafts);
    using disks = new WrittenDisks(copy.parts.map(({ to }) => dirname(to)));
    try {
      await copy.pass(options);
    } catch (error) {
      await copy[Symbol.asyncDispose]();
      if (!factsOf(error)?.lacksRoom) throw error;
      for (const { to } of copy.parts) await discardTree(to);
      throw diskTooFull(drafts);
    }
    try {
      for (const { to } of copy.parts) await flush(to);
      await disks.flush();
    } catch (error) {
      // The cache still shows what the disk has lost, so no later pass could find it.
      await copy[Symbol.asyncDispose]();
      for (const { to } of copy.parts) await discardTree(to);
      throw error;
    }
  }

  /** The copy that has made the earlier passes over the same data, or else a new one. */
  async #copyOf(own: string, drafts: readonly Draft[]): Promise<LocalCopy> {
    const parts = drafts.map(({ dataPath, note }) => ({
      from: dataPath,
      to: draftOf(note),
      clones: note.clones,
    }));
    const known = [...this.#copies].find((copy) => isDeepStrictEqual(copy.parts, parts));
    if (known) return known;
    for (const draft of drafts) await this.forget(draft);
    const copy = new LocalCopy(this.#startHelper, own, parts);
    this.#copies.add(copy);
    return copy;
  }
}

/**
 * Writes one ballast file on each disk, which only holds room. An undo deletes it, and so has room
 * even if the new version has filled the disk. The file takes at most half of the margin that fleet
 * leaves free on a disk (`free - usable`).
 */
async function writeBallast(entries: readonly Entry[]): Promise<void> {
  const filesByDisk = Map.groupBy(entries.flatMap(ballastsOf), diskOf);
  for (const files of filesByDisk.values()) {
    const file = files[0]!;
    const { free, usable } = roomAt(file);
    const bytes = Math.min(MAX_BALLAST_BYTES, Math.floor((free - usable) / 2));
    await Deno.writeFile(file, new Uint8Array(bytes));
  }
}

/** Stores the inode and ctime of each file, by which an undo recognises the unchanged files. */
async function writeStamps(draft: Draft, signal: AbortSignal): Promise<void> {
  const stamps = await stampsOf(draft.dataPath, signal);
  // A failure is harmless, because an undo without stamps only takes longer.
  await Deno.writeFile(stampsFileOf(draft), stamps.bytes).catch(() => {});
}

function diskTooFull(drafts: readonly Draft[]): FleetError {
  const paths = drafts.map((draft) => draft.dataPath).join(", ");
  return new FleetError(
    "invalid",
    `the disk is too full for a copy of ${paths}: make room, or leave data out with fleet stack update --exclude`,
  );
}
