/** Runs this node's swaps, and finishes those that a kill or a power cut has interrupted. */
import { dirname } from "node:path";
import { abortable } from "@/src/base/abortable.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { Faults } from "@/src/base/faults.ts";
import { dataTitle, isFolder, overlaps } from "@/src/model/data/task_data.ts";
import type { AsideNote } from "../../set_aside/adapters/entries.ts";
import type { EngineVolumes } from "../../inventory/adapters/engine_volumes.ts";
import { exists, removeTree } from "../../disks/adapters/folders.ts";
import { isWithin } from "../../disks/adapters/byte_paths.ts";
import { areasOf } from "./areas.ts";
import { type Folders, foldersOf } from "./entries.ts";
import { HashSet } from "./hash_set.ts";
import {
  dropLostSwaps,
  finishedJournal,
  isLost,
  type Journal,
  readJournal,
  writeJournal,
} from "./journal.ts";
import { resetTimes, runJournal } from "./run_journal.ts";
import {
  addWork,
  hasJournal,
  newRecord,
  recordsIn,
  removeRecord,
  removeWorkFolders,
} from "./swap_records.ts";
import { tidyAsideAfterSwap } from "./old_data.ts";
import { convertOldFiles, type Unconverted } from "./old_files.ts";
import { outcomeReceipt } from "./outcomes.ts";
import { realPath } from "../../disks/adapters/path_facts.ts";
import { newWorkPath, workParentFor } from "../../disks/adapters/work_folders.ts";
import type { JobIdentity } from "./replacement_job.ts";
import { type AreaToSwap, type JournalRequest, newJournal } from "./new_journal.ts";

interface SwapRequest extends JournalRequest {
  /** Runs before the journal is written. It is the last chance to refuse, by throwing. */
  readonly check: () => Promise<void>;
}

interface SetAsideRequest extends Pick<SwapRequest, "at" | "check"> {
  readonly name: string;
  readonly path: string;
  readonly note: AsideNote;
}

/** A journal that is running, or whose last attempt has failed. */
interface Unfinished {
  /** The volumes and folders that the journal changes. */
  readonly names: readonly string[];
  readonly error?: unknown;
  /** Set after a failure. */
  readonly journal?: Journal;
}

export class Swaps {
  readonly #engine: EngineVolumes;
  readonly #faults: Faults | undefined;
  /** The records that this agent works on. It finishes or deletes all others. */
  readonly #openRecords = new Set<string>();
  /** By the path of the record. */
  readonly #unfinished = new Map<string, Unfinished>();
  /** Undefined until the first recovery has converted the old files. */
  #unconverted: readonly Unconverted[] | undefined;
  #recovering: Promise<void> | undefined;

  constructor(engine: EngineVolumes, faults?: Faults) {
    this.#engine = engine;
    this.#faults = faults;
  }

  /** Finishes interrupted swaps. Returns the real path of fleet's own folder, `fleet-volumes`. */
  async ownFolderAfterRecovery(signal: AbortSignal): Promise<string> {
    const ownFolder = realPath(await this.#engine.ownFolder(signal));
    await abortable(this.#joinRecovery(ownFolder), signal);
    return ownFolder;
  }

  /** Starts a recovery, unless one is running. */
  #joinRecovery(ownFolder: string): Promise<void> {
    this.#recovering ??= this.#recover(ownFolder).finally(() => {
      this.#recovering = undefined;
    });
    return this.#recovering;
  }

  /** One broken disk must not block all other data, so a failure waits for the next attempt. */
  async #recover(ownFolder: string): Promise<void> {
    if (this.#unconverted?.length !== 0) this.#unconverted = await convertOldFiles(ownFolder);
    const errors = this.#unconverted.map(({ error }) => error);
    const abandoned = recordsIn(ownFolder).filter((record) => !this.#openRecords.has(record));
    for (const record of abandoned) {
      const ending = hasJournal(record)
        ? this.#finish(ownFolder, record)
        : this.#cleanUp(ownFolder, record);
      await ending.catch((error) => errors.push(error));
    }
    // The node reports a fault until it is ended, so only this attempt's errors remain.
    this.#faults?.end("swap-unfinished");
    for (const error of errors) this.#faults?.note("swap-unfinished", error);
  }

  /**
   * Checks that no swap has left these volumes and folders half replaced.
   * @param successor a new job. The journals that it may give up ({@link mayGiveUp}) do not count.
   * @throws FleetError unavailable while an unfinished journal changes some of the data
   */
  checkWhole(names: readonly string[], successor?: JobIdentity): void {
    const unconverted = this.#unconverted?.find((old) => changesAny(old, names));
    if (unconverted) throw unconverted.error;
    const superseded = successor ? this.#recordsSupersededBy(successor) : [];
    for (const [record, unfinished] of this.#unfinished) {
      const name = names.find((name) => changesData(unfinished, name));
      if (!name || superseded.includes(record)) continue;
      throw unfinished.error ??
        new FleetError("unavailable", `${dataTitle(name)} is being replaced: try again`);
    }
  }

  /** Whether an unfinished journal changes some of the data. */
  hasJournalOf(names: readonly string[]): boolean {
    return [...this.#unfinished.values(), ...this.#unconverted ?? []]
      .some((unfinished) => changesAny(unfinished, names));
  }

  /** The records of the failed journals that this job may give up. */
  #recordsSupersededBy(job: JobIdentity): string[] {
    return [...this.#unfinished]
      .filter(([record, unfinished]) =>
        !this.#openRecords.has(record) && mayGiveUp(job, unfinished)
      )
      .map(([record]) => record);
  }

  /**
   * Ends the journals that lack their new data, if this job replaces that data anyway. The data
   * counts as half replaced until the job is done.
   */
  async giveUpFor(ownFolder: string, job: JobIdentity): Promise<void> {
    const records = this.#recordsSupersededBy(job);
    for (const record of records) {
      const { at } = readJournal(record);
      // These receipts keep tasks off the data. Only `isDone` and the result's name matter.
      const halfReplaced = job.names.map((name) =>
        outcomeReceipt(ownFolder, { at, result: { name, bytes: 0, kept: "whole" }, isDone: false })
      );
      dropLostSwaps(record, halfReplaced);
    }
    if (records.length > 0) await this.#joinRecovery(ownFolder);
  }

  /** Returns the path of a new record, which recoveries leave alone until it is closed. */
  open(ownFolder: string): string {
    const record = newRecord(ownFolder);
    this.#openRecords.add(record);
    return record;
  }

  /** Deletes the record and its staged data, unless its journal is unfinished. */
  async close(record: string): Promise<void> {
    await removeRecord(record).catch((error) => this.#faults?.note("old-data-stays", error));
    this.#openRecords.delete(record);
  }

  /** Writes the journal, and runs it. Returns when the new data is on the disk. */
  async swap(record: string, areas: readonly AreaToSwap[], request: SwapRequest): Promise<void> {
    const { check, ...journalRequest } = request;
    const ownFolder = dirname(dirname(record));
    const foldersBefore: Folders[] = [];
    for (const { area } of areas) foldersBefore.push(await foldersOf(area.path, area));
    await check();

    const journal = newJournal(ownFolder, areas, foldersBefore, journalRequest);
    await writeJournal(record, journal, areas.map(({ staying }) => staying ?? new HashSet()));
    await this.#finish(ownFolder, record);
  }

  /** Runs the record's journal to its end, and cleans up. */
  async #finish(ownFolder: string, record: string): Promise<void> {
    const journal = readJournal(record);
    const { names } = journal;
    const run = () => runJournal(record, journal);
    this.#unfinished.set(record, { names });
    // A volume's folder is away while the volume gets new labels, so its swap waits for that.
    const running = names.every(isFolder) ? run() : this.#engine.whileInPlace(run);
    try {
      await running;
    } catch (error) {
      this.#unfinished.set(record, { names, error, journal });
      throw error;
    }
    await this.#cleanUp(ownFolder, record);
    this.#unfinished.delete(record);
  }

  /** Deletes a record whose swap has ended or never begun. A failure does no harm to the data. */
  async #cleanUp(ownFolder: string, record: string): Promise<void> {
    const note = (error: unknown) => this.#faults?.note("old-data-stays", error);
    await tidyAfterJournal(ownFolder, record).catch(note);
    await removeRecord(record).catch(note);
  }

  /** Sets data aside, and puts no new data in its place. A folder stays behind empty. */
  async setAside(request: SetAsideRequest, signal: AbortSignal): Promise<void> {
    const { name, at, note, check } = request;
    const ownFolder = await this.ownFolderAfterRecovery(signal);
    this.checkWhole([name]);
    const record = this.open(ownFolder);
    const path = realPath(request.path);
    try {
      // There is no new data, so its path `from` is only a placeholder.
      const areas = await areasOf({ targets: [{ name, path, from: path }], keptLinks: [] }, signal);
      const areasToSwap = areas.filter((area) => !area.isReadOnly).map((area) => ({
        area,
        work: addWork(record, newWorkPath(workParentFor(ownFolder, area.path, [path]))),
      }));
      await this.swap(record, areasToSwap, {
        names: [name],
        at,
        noteOf: () => note,
        check,
        links: {},
        receipts: [],
      });
    } finally {
      await this.close(record);
    }
  }
}

const changesData = (unfinished: Unfinished, name: string): boolean =>
  unfinished.names.some((swapped) => overlaps(name, swapped));

const changesAny = (unfinished: Unfinished, names: readonly string[]): boolean =>
  names.some((name) => changesData(unfinished, name));

/**
 * A job may give up a journal that lacks its new data, if the job replaces all of that data anyway.
 * The node cannot tell a lost disk from one that is not mounted yet, so no job gives up its own.
 */
function mayGiveUp(job: JobIdentity, { names, journal }: Unfinished): boolean {
  if (!journal || journal.at === job.at) return false;
  if (!journal.swaps.some(isLost)) return false;
  return names.every((name) => job.names.some((outer) => isWithin(name, outer)));
}

/**
 * Deletes the work folders of a finished journal, and gives the old data its final place. After a
 * kill, the next agent does this again.
 */
async function tidyAfterJournal(ownFolder: string, record: string): Promise<void> {
  const journal = finishedJournal(record);
  if (!journal) return;
  await removeWorkFolders(record);
  for (const tree of journal.spent ?? []) await removeTree(tree);
  const dataPaths = journal.swaps.map((swap) => swap.path);
  for (const entry of journal.asides.filter((entry) => exists(`${entry}/note.json`))) {
    const remembersEmpty = journal.undoable?.includes(entry) ?? false;
    await tidyAsideAfterSwap(ownFolder, entry, dataPaths, remembersEmpty);
  }
  resetTimes(journal);
}
