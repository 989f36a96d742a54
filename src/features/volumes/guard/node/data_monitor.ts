/**
 * Inspects a node's volumes and folders, and compares them with the ledger. It also follows the
 * data of running tasks in the background, so that the ledger is current at the next start.
 */
import { sleep, untilBeat } from "@/src/base/clock.ts";
import type { Executor } from "@/src/core/task/controller.ts";
import { keepsDatabase } from "@/src/model/data/database_writers.ts";
import { writerAt } from "@/src/model/data/writer.ts";
import {
  type DataMount,
  dataMounts,
  dataNames,
  dataTitle,
  isFolder,
} from "@/src/model/data/task_data.ts";
import type { DataTraits, NodeData } from "@/src/model/data/volume.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Runtime } from "@/src/roles/runtime.ts";
import type { FolderMounts } from "./folder_mounts.ts";
import type { Ledger } from "./ledger.ts";
import { formerText, type FormerUser } from "../../inventory/core/former_user.ts";

const INSPECT_EVERY_MS = 60_000;
/** One inspection covers all starts and new records within this time. */
const DEBOUNCE_MS = 2_000;

/** A running container outside fleet that can damage a task's data. */
export interface SecondWriter {
  readonly container: string;
  readonly data: string;
}

export interface MonitorPorts extends Runtime {
  /** Describes those of the volumes and folders that exist. */
  describe(names: readonly string[], signal: AbortSignal): Promise<NodeData[]>;
  /** For data that does not exist: the mounts that hold its path now. */
  vacancyOf?(name: string, signal: AbortSignal): Promise<DataTraits | undefined>;
  /** Finds a container whose folder was renamed or covered by a mount after its start. */
  formerUser?(names: readonly string[], signal: AbortSignal): Promise<FormerUser | undefined>;
  /**
   * Those of the paths whose local disk answers with errors, or takes no writes any more.
   * @param pid a container's process, if the paths are those in the container
   */
  onFailedDisks?(paths: readonly string[], pid?: number): Promise<string[]>;
  /** The paths at which something is mounted now. */
  mountPoints?(): readonly string[];
  /** Those of the folders that are on a network file system now. */
  onNetwork(folders: readonly string[]): Promise<string[]>;
  secondWriters(
    tasks: readonly Task[],
    holdsDatabase: (name: string) => boolean,
    signal: AbortSignal,
  ): Promise<SecondWriter[]>;
}

export class DataMonitor {
  /** The tasks with data whose programs run. The guard adds and removes them. */
  readonly running = new Set<Task>();
  readonly #ports: MonitorPorts;
  readonly #ledger: Ledger;
  readonly #folders: FolderMounts | undefined;
  /** Set only while `run` runs. */
  #scheduleInspection: (() => void) | undefined;
  /**
   * The folders that the running containers are known to really use, each as a text of its name,
   * creation time and mounts. The engine is asked about a folder again only if that text changes.
   */
  #confirmedStates: ReadonlySet<string> = new Set();
  /** The data whose disk was unmounted after its failure, with the generation that it had then. */
  readonly #pulled = new Map<string, string>();

  constructor(ports: MonitorPorts, ledger: Ledger, folders: FolderMounts | undefined) {
    this.#ports = ports;
    this.#ledger = ledger;
    this.#folders = folders;
  }

  /** Replaces the record of a task that runs already, because it can have new data. */
  updateRunning(task: Task): void {
    const earlier = this.running.values().find(({ ID }) => ID === task.ID);
    if (!earlier) return;
    this.running.delete(earlier);
    this.running.add(task);
    this.inspectSoon();
  }

  /** Asks for an inspection of new data, and a search for second writers, in the background. */
  inspectSoon(): void {
    this.#scheduleInspection?.();
  }

  /**
   * Describes the data, with its flaws. The ledger must be open.
   * @param starting a task that does not run yet, but whose spec can show that the data is a
   * database
   */
  async inspect(
    names: readonly string[],
    signal: AbortSignal,
    starting?: Task,
  ): Promise<NodeData[]> {
    if (names.length === 0) return [];
    const describe = () => this.#ports.describe(names, signal);
    return await this.compareWithLedger((name) => names.includes(name), describe, signal, starting);
  }

  /**
   * Inspects the data that has a record. No start depends on this, so a failure returns nothing.
   */
  async tryInspect(names: readonly string[], signal: AbortSignal): Promise<NodeData[]> {
    try {
      await this.#ledger.open(signal);
      return await this.inspect(this.#ledger.recordsOf(names).map(({ Name }) => Name), signal);
    } catch {
      return [];
    }
  }

  /**
   * Calls `describe`, and adds the flaws to its result. `isAsked` says which names that call
   * covers, so that such a name counts as missing if the result lacks it.
   */
  async compareWithLedger(
    isAsked: (name: string) => boolean,
    describe: () => Promise<NodeData[]>,
    signal: AbortSignal,
    starting?: Task,
  ): Promise<NodeData[]> {
    const generationsBefore = this.#ledger.generations();
    const used = new Set(this.#usedNames());
    const found = await describe();
    // A mount point that has vanished with its mount, as those of USB disks do, is no loss.
    // `barePoints` are the mount points inside the data on which nothing is mounted any more.
    const barePoints = this.#ledger.barePoints(found);
    const existing = barePoints.length > 0 ? await this.#ports.describe(barePoints, signal) : [];
    const removed = barePoints.filter((point) => !existing.some(({ name }) => name === point));

    // For each missing volume or folder, the mounts at its path can show which disk is gone.
    const vacancies = new Map<string, DataTraits | undefined>();
    const present = new Set(found.map(({ name }) => name));
    for (const name of generationsBefore.keys()) {
      if (!isAsked(name) || present.has(name)) continue;
      vacancies.set(name, await this.#ports.vacancyOf?.(name, signal));
    }

    const failed = await this.onFailedDisks([...generationsBefore.keys()].filter(isAsked));

    const tasks = starting ? [...this.running, starting] : [...this.running];
    const databases = tasks.flatMap(databasesOf);
    // Data counts as used if a task ran on it before or after the calls above.
    for (const name of this.#usedNames()) used.add(name);
    // A move or a restore gives data a new generation. If that has happened meanwhile, the result
    // is about the older data, and must not be compared.
    const generationsNow = this.#ledger.generations();
    const isCurrent = (name: string) =>
      isAsked(name) && generationsNow.get(name) === generationsBefore.get(name);
    return this.#ledger.compare(found, isCurrent, (name) => ({
      isUsed: used.has(name),
      isDatabase: databases.includes(name),
      removed,
      vacancy: vacancies.get(name),
      hasDiskFailed: failed.includes(name),
    }));
  }

  /** Those of the volumes and folders whose disk has failed. The ledger must be open. */
  async onFailedDisks(names: readonly string[]): Promise<string[]> {
    const pathOf = (name: string) => this.#ledger.last(name)?.traits?.Path;
    const paths = names.flatMap((name) => pathOf(name) ?? []);
    const failed = await this.#ports.onFailedDisks?.(paths) ?? [];
    const unmounted = this.unmounted([...this.#pulled.keys()]);
    for (const [name, generation] of this.#pulled) {
      const isSameData = this.#ledger.last(name)?.generation === generation;
      if (!isSameData || !unmounted.includes(name)) this.#pulled.delete(name);
    }
    return names.filter((name) => failed.includes(pathOf(name) ?? "") || this.#pulled.has(name));
  }

  /** Those of the volumes and folders that have lost one of their mounts. */
  unmounted(names: readonly string[]): string[] {
    const mountsOf = (name: string) => this.#ledger.last(name)?.traits?.Mounts ?? [];
    const onMounts = names.filter((name) => mountsOf(name).length > 0);
    const points = onMounts.length > 0 && this.#ports.mountPoints?.();
    if (!points) return [];
    return onMounts.filter((name) => mountsOf(name).some((point) => !points.includes(point)));
  }

  /**
   * systemd unmounts a disk that has dropped off its cable. Then only a container that still has the
   * disk shows the failure. The data counts as failed until its disk is mounted again.
   */
  async checkInContainer({ name, target }: DataMount, pid: number): Promise<void> {
    const generation = this.#ledger.last(name)?.generation;
    const failed = await this.#ports.onFailedDisks?.([target], pid).catch(() => []);
    if (failed?.length && generation !== undefined) this.#pulled.set(name, generation);
  }

  #usedNames(): string[] {
    return [...this.running].flatMap(dataNames);
  }

  /** Remembers which of the tasks' folders are on a network file system, and returns the others. */
  async noteRemoteFolders(tasks: readonly Task[]): Promise<string[]> {
    const folders = tasks.flatMap(dataMounts)
      .filter((mount) => mount.writes && isFolder(mount.name))
      .map((mount) => mount.name);
    if (folders.length === 0) return [];
    const remote = await this.#ports.onNetwork(folders);
    this.#ledger.noteRemote(remote);
    return folders.filter((folder) => !remote.includes(folder));
  }

  async secondWriters(tasks: readonly Task[], signal: AbortSignal): Promise<SecondWriter[]> {
    return await this.#ports.secondWriters(tasks, (name) => this.holdsDatabase(name), signal);
  }

  holdsDatabase(name: string): boolean {
    return !!this.#ledger.last(name)?.traits?.IsDatabase;
  }

  /** Follows the data of running tasks, and reports second writers, until the signal aborts. */
  async run(executor: Executor, signal: AbortSignal): Promise<void> {
    const { clock } = this.#ports;
    let cancelTimer: (() => void) | undefined;
    this.#scheduleInspection = () => {
      cancelTimer ??= clock.after(DEBOUNCE_MS, async () => {
        // New data may have got its first files, and running tasks may have folders whose mounts
        // are not recorded yet.
        await this.tryInspect(this.#ledger.unexamined(), signal);
        await this.#folders?.adopt([...this.running]).catch(() => {});
        cancelTimer = undefined;
        // The search repeats while there is a second writer, so that the report ends soon after it.
        if (await this.#reportSecondWriters(signal)) this.inspectSoon();
      });
    };
    const unwatch = executor.watchStarts?.(() => this.inspectSoon());
    try {
      for (;;) {
        await this.#ledger.open(signal).catch(() => {});
        this.inspectSoon();
        // `untilBeat` aligns the wait with the agent's other periodic work.
        await sleep(clock, untilBeat(clock, INSPECT_EVERY_MS), signal);
        await this.noteRemoteFolders([...this.running]).catch(() => {});
        await this.#folders?.follow([...this.running]).catch(() => {});
        const found = await this.tryInspect(this.#usedNames(), signal);
        await this.#reportReplacedFolder(found, signal).catch(() => {});
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      unwatch?.();
      cancelTimer?.();
      this.#scheduleInspection = undefined;
      this.running.clear();
      await this.#ledger.flush();
    }
  }

  /**
   * Reports a container whose folder was renamed, or covered by a mount, after its start.
   * Asks the engine only about the folders that have changed, or whose mounts have.
   */
  async #reportReplacedFolder(found: readonly NodeData[], signal: AbortSignal): Promise<void> {
    const { faults } = this.#ports.logger;
    const stateOf = ({ name, birth, traits }: NodeData) => JSON.stringify([name, birth, traits]);
    const isConfirmed = (data: NodeData): boolean => this.#confirmedStates.has(stateOf(data));
    const changed = found.filter((data) => !isConfirmed(data)).map(({ name }) => name);
    const user = changed.length > 0 ? await this.#ports.formerUser?.(changed, signal) : undefined;
    const confirmed = user ? found.filter(isConfirmed) : found;
    this.#confirmedStates = new Set(confirmed.map(stateOf));
    if (user) faults?.note("folder-replaced", formerText(user));
    else faults?.end("folder-replaced");
  }

  /** Returns whether a running task has a second writer. */
  async #reportSecondWriters(signal: AbortSignal): Promise<boolean> {
    const { faults } = this.#ports.logger;
    const writers = await this.secondWriters([...this.running], signal).catch(() => []);
    faults?.end("second-writer");
    if (writers.length > 0) faults?.note("second-writer", writers.map(writerText).join(", "));
    return writers.length > 0;
  }
}

export const writerText = ({ container, data }: SecondWriter): string =>
  `container ${container} writes to ${dataTitle(data)}`;

/** The names of the data in which, by its spec, the task keeps a database. */
const databasesOf = (task: Task): string[] =>
  dataMounts(task)
    .filter((mount) => mount.writes && keepsDatabase(task.Spec, writerAt(task.Spec, mount)))
    .map((mount) => mount.name);
