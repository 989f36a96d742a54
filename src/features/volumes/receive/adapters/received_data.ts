/**
 * Adopts received data: from the store `incoming` after a move, or from `copies` in a failover. The
 * replaced data is set aside.
 */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { DataFetcher } from "./incoming_data.ts";
import { Stores } from "./incoming_stores.ts";
import type { EngineVolumes } from "../../inventory/adapters/engine_volumes.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { EarlySeparation } from "../../copies/adapters/early_separation.ts";
import {
  copyState,
  lossesOf,
  removeCopy,
  setCopyAside,
} from "../../copies/adapters/kept_copies.ts";
import {
  type ArrivingPart,
  type CopyStates,
  namesInTheWay,
  type PresentData,
} from "../../jobs/data_calls.model.ts";
import { amendNote, listAside, movedNote } from "../../set_aside/adapters/entries.ts";
import { judgePresentData } from "./present_data.ts";
import type { LocalData } from "../../inventory/adapters/local_data.ts";
import { readNote } from "../../disks/adapters/own_folder.ts";
import { marker, ownOf, type Store } from "./receive_requests.ts";
import { isWithin } from "../../disks/adapters/byte_paths.ts";
import { checkOutcomes, earlierResult } from "../../replace/adapters/outcomes.ts";
import { Replacer } from "../../replace/adapters/replacer.ts";
import type { Replacement } from "../../replace/adapters/replacement_job.ts";
import { Swaps } from "../../replace/adapters/swaps.ts";
import type { PartResult, ReplaceRequest, ReplaceStep } from "../../replace/model/replacement.ts";
import type { Faults } from "@/src/base/faults.ts";
import { adoptionJob } from "./adoption_job.ts";
import type { StartHelper } from "../../patch/adapters/agent/helper_process.ts";

type Adoption =
  & Pick<ReplaceRequest, "at" | "parts" | "sparesUnique">
  & Pick<Replacement, "pathsOfOtherApps">;

/**
 * The volume data that this node keeps beside the engine's volumes: incoming moves,
 * standby copies, and old data that was set aside.
 */
export class ReceivedData {
  readonly replacer: Replacer;
  readonly fetcher: DataFetcher;
  readonly stores: Stores;
  readonly earlySeparation = new EarlySeparation();
  readonly #faults: Faults | undefined;

  constructor(engine: EngineVolumes, data: LocalData, startHelper: StartHelper, faults?: Faults) {
    this.#faults = faults;
    this.replacer = new Replacer(engine, data, new Swaps(engine, faults), startHelper);
    this.stores = new Stores(this.replacer.swaps);
    this.fetcher = new DataFetcher(this.stores, this.replacer, data);
  }

  /**
   * Takes one step of a job that replaces data; `REPLACE_STEPS` explains the steps. Returns a
   * result for each volume or folder. A newer call for the same data cancels this one.
   */
  async replace(
    step: ReplaceStep,
    job: Replacement,
    caller: AbortSignal,
    store: Store = "incoming",
  ): Promise<PartResult[]> {
    if (step === "drop") {
      await this.replacer.drop(job);
      return [];
    }
    const run = (signal: AbortSignal) => this.replacer.run(step, job, signal);
    if (step === "plan") return await run(caller);
    return await this.earlySeparation
      .whilePaused(() => this.stores.withLocks(job.names, store, caller, run));
  }

  /**
   * Runs `work` while nothing else replaces or receives this data. A later job cancels it.
   * @throws FleetError conflict while such work runs
   */
  whileIdle<T>(
    name: string,
    caller: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    if (this.stores.isRunning(`incoming ${name}`)) {
      throw new FleetError("conflict", `${dataTitle(name)} is being restored: wait for that`);
    }
    return this.stores.withLock(name, "incoming", caller, work);
  }

  /** Whether the job has changed no data. Cancels its running step, so the answer stays true. */
  isUntouched(job: Pick<Replacement, "at" | "names">, caller: AbortSignal): Promise<boolean> {
    const ask = (signal: AbortSignal) => this.replacer.isUntouched(job, signal);
    return this.stores.withLocks(job.names, "incoming", caller, ask);
  }

  /**
   * Like {@link replace}, with data from a backup or from set-aside data. This node's standby copy
   * is set aside, because it may be the newest data of a lost node.
   */
  async restore(step: ReplaceStep, job: Replacement, signal: AbortSignal): Promise<PartResult[]> {
    if (step === "plan" || step === "drop") return await this.replace(step, job, signal);
    const names = await this.#notAdopted(job, signal);
    // A failed move can have left data, which only takes room.
    for (const name of job.names) await this.drop(name, "incoming", signal);
    const beforeSwap = async () => {
      const mayBeLastCopy = true;
      for (const name of names) await this.drop(name, "copies", signal, mayBeLastCopy);
    };
    const results = await this.replace(step, { ...job, names, beforeSwap }, signal);
    const own = await this.stores.ownFolder(signal);
    // A name without a result was restored by an earlier call.
    return job.names.map((name) =>
      results.find((result) => result.name === name) ?? earlierResult(own, name, job.at)
    );
  }

  /**
   * Returns the names of the job's volumes and folders that must still be restored. It leaves out
   * data with a receipt of this job's adoption, and folders inside such data. A
   * second replacement would set the restored data aside, as if it were the person's own.
   */
  async #notAdopted({ at, names }: Replacement, signal: AbortSignal): Promise<readonly string[]> {
    const pathOf = (name: string) => this.replacer.pathOf(name, signal);
    const adopted: string[] = [];
    for (const name of names) {
      if (await this.isAdopted(name, at, signal)) adopted.push(await pathOf(name));
    }
    if (adopted.length === 0) return names;
    const paths = await Promise.all(names.map(pathOf));
    const isAdopted = (path: string) => adopted.some((outer) => isWithin(path, outer));
    return names.filter((_, i) => !isAdopted(paths[i]!));
  }

  /**
   * Like {@link replace}, with the data that this node has received into `store`. `parts` are the
   * volumes and folders. `at` is the start time of the job, and identifies it.
   * @throws FleetError not-found without received data; invalid if the request spares present data
   */
  async adoptAll(
    step: ReplaceStep,
    store: Store,
    request: Adoption,
    signal: AbortSignal,
  ): Promise<PartResult[]> {
    const { at, parts, pathsOfOtherApps = [] } = request;
    const directories = new Map<string, string>();
    for (const { name } of parts) {
      directories.set(name, await this.stores.directory(store, name, signal));
    }
    const endCopy = (name: string, directory: string) => this.#endCopy(name, directory, signal);
    const job = adoptionJob(store, { at, parts }, directories, endCopy);
    let spareNames: readonly string[] = [];
    const beforeSwap: Replacement["beforeSwap"] = async (trees, locked) => {
      await job.beforeSwap?.(trees, locked);
      if (store === "incoming") spareNames = await this.#checkPresent(request, job.names, locked);
    };
    const results = await this.replace(
      step,
      { ...job, beforeSwap, pathsOfOtherApps },
      signal,
      store,
    );
    const own = await this.stores.ownFolder(signal);
    for (const aside of spareNames.length > 0 ? listAside(own) : []) {
      if (spareNames.some((name) => aside.id === `${name}@${at}`)) amendNote(aside, movedNote());
    }
    if (step === "replace") {
      for (const directory of directories.values()) await this.#cleanUp(directory);
    }
    return parts.map(({ name }) =>
      results.find((result) => result.name === name) ??
        earlierResult(ownOf(directories.get(name)!), name, at)
    );
  }

  /** Says for each of the `parts` what a move would find in its place. */
  async presentData(parts: readonly ArrivingPart[], signal: AbortSignal): Promise<PresentData> {
    const own = await this.stores.ownFolder(signal);
    const found: PresentData[number][] = [];
    for (const part of parts) {
      const { name } = part;
      const path = await this.replacer.pathOf(name, signal);
      found.push({ name, state: await judgePresentData(own, { ...part, path }, signal) });
    }
    return found;
  }

  /**
   * The last check before a move replaces the data `names`. Returns those that exist elsewhere.
   * @throws FleetError invalid for data that may exist nowhere else, if the request spares it
   */
  async #checkPresent(
    { parts, sparesUnique }: Pick<ReplaceRequest, "parts" | "sparesUnique">,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<string[]> {
    const found = await this.presentData(parts.filter(({ name }) => names.includes(name)), signal);
    const inTheWay = namesInTheWay(found);
    if (sparesUnique && inTheWay.length > 0) {
      throw new FleetError("invalid", `other files are in ${inTheWay.map(dataTitle).join(", ")}`, {
        facts: { dataInTheWay: inTheWay },
      });
    }
    return found.filter(({ state }) => state === "spare").map(({ name }) => name);
  }

  /**
   * Deletes what is left in `directory` after an adoption. The volume already has its new data, so
   * a failure is only reported.
   */
  async #cleanUp(directory: string): Promise<void> {
    await removeCopy(directory).catch((error) => this.#faults?.note("old-data-stays", error));
    await Deno.remove(marker(directory, "separate")).catch(() => {});
  }

  /**
   * Whether the job that started at `at` has finished the latest adoption of this incoming data.
   */
  async isAdopted(name: string, at: string, signal: AbortSignal): Promise<boolean> {
    return readNote(marker(await this.stores.directory("incoming", name, signal), "adopted")) ===
      at;
  }

  /**
   * Removes this node's standby copy before the data in `incoming` replaces the volume's data.
   *
   * If the copy is an older version of the received data, the two share hard-linked files. The copy
   * is deleted, because writes to the volume would change it too. If the copy is unrelated, it is
   * set aside instead, because it may be the last copy of its data.
   */
  async #endCopy(name: string, incoming: string, signal: AbortSignal): Promise<void> {
    // The transfer has left this marker file if its data shares no files with the copy.
    const isUnrelated = exists(marker(incoming, "separate"));
    await this.drop(name, "copies", signal, isUnrelated);
  }

  /**
   * Deletes a standby copy or an unfinished transfer from `store`.
   * @param isLast the copy may be the last one of its data, so it is set aside and not deleted
   */
  async drop(name: string, store: Store, caller: AbortSignal, isLast = false): Promise<void> {
    await this.stores.withLock(name, store, caller, async (signal) => {
      const directory = await this.stores.directory(store, name, signal);
      if (isLast) await setCopyAside(ownOf(directory), name, directory);
      else await removeCopy(directory);
    });
  }

  /** Answers the call `copy-state`. It takes no lock, because that would cancel a transfer. */
  async copyStates(
    names: readonly string[],
    examines: boolean,
    signal: AbortSignal,
  ): Promise<CopyStates> {
    const copies: { name: string; directory: string }[] = [];
    for (const name of names) {
      copies.push({ name, directory: await this.stores.directory("copies", name, signal) });
    }
    const Copies: CopyStates["Copies"][number][] = [];
    for (const { name, directory } of copies) {
      const state = await copyState(directory, examines, signal);
      if (state.At === undefined || state.IsChanged) this.fetcher.distrustCopy(directory);
      Copies.push({ Name: name, ...state });
    }
    return { Copies, Lost: lossesOf(copies) };
  }

  /**
   * Finishes the renames that a kill or a power cut has interrupted. `ownFolder` does that before
   * it returns the folder.
   */
  async finishInterruptedRenames(signal: AbortSignal): Promise<void> {
    await this.stores.ownFolder(signal);
  }

  /** @throws FleetError unavailable while some of the data is half replaced */
  async checkWhole(names: readonly string[], signal: AbortSignal): Promise<void> {
    const own = await this.stores.ownFolder(signal);
    this.replacer.swaps.checkWhole(names);
    checkOutcomes(own, names);
  }
}
