/**
 * Finds the reason why a task must not start on its data yet: the data is newer on another node, it
 * has a flaw, a disk is not mounted, or another container writes to it.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import { dataNames, isFolder } from "@/src/model/data/task_data.ts";
import type { Wait } from "@/src/model/tasks/wait.ts";
import { localMark, waitsForFlaw, waitsForMount, waitsForNewer } from "../core/data_refusals.ts";
import type { FolderMounts } from "./folder_mounts.ts";
import type { Ledger } from "./ledger.ts";
import { sameValue } from "@/src/core/dispatcher/assignments.ts";
import { type DataMonitor, type MonitorPorts, writerText } from "./data_monitor.ts";

/** The two steps of a task before which its data is checked. */
export type Step = "preparing" | "starting";

export interface WaitPorts extends Pick<MonitorPorts, "describe"> {
  /** @throws FleetError if the server of a folder does not answer */
  checkMounts?(folders: readonly string[]): Promise<void>;
}

export class StartWaits {
  readonly #ports: WaitPorts;
  readonly #ledger: Ledger;
  readonly #monitor: DataMonitor;
  readonly #folders: FolderMounts | undefined;

  constructor(
    ports: WaitPorts,
    ledger: Ledger,
    monitor: DataMonitor,
    folders: FolderMounts | undefined,
  ) {
    this.#ports = ports;
    this.#ledger = ledger;
    this.#monitor = monitor;
    this.#folders = folders;
  }

  /** The first reason why the task must not take this step; undefined if it may. */
  async waitOf(task: Task, step: Step, signal: AbortSignal): Promise<Wait | undefined> {
    // A start on a mount that does not answer would hang in the engine, and hold up other tasks.
    await this.#ports.checkMounts?.(dataNames(task).filter(isFolder));
    const wait = await this.#waitForData(task, signal) ??
      await this.#waitForNetworkMount(task, signal) ??
      await this.#folders?.waitOf(task);
    if (wait) return wait;
    // A task writes nothing while it is prepared, so another writer matters only at the start.
    if (step === "preparing") return undefined;
    return await this.#waitForSecondWriter(task, signal);
  }

  /** The wait for data that is newer on another node, or that has a flaw here. */
  async #waitForData(task: Task, signal: AbortSignal): Promise<Wait | undefined> {
    const ledger = this.#ledger;
    await ledger.open(signal);
    const needs = ledger.needsOf(task.ID);
    if (needs.length === 0) return undefined;
    // `records` are the leader's. Only data that has ever existed here can have a flaw.
    const records = ledger.recordsOf(needs);
    const names = records.filter((record) => ledger.knows(record)).map(({ Name }) => Name);
    const inspected = await this.#monitor.inspect(names, signal, task);
    const flawed = inspected.find((data) => data.flaw);
    // Start again if the records have changed meanwhile. Each repetition needs a new message from
    // the leader, which bounds them.
    const haveRecordsChanged = !sameValue(records, ledger.recordsOf(needs));
    if (haveRecordsChanged) return await this.#waitForData(task, signal);

    // `unheard` are nodes that have not reported since a restore, and so may have newer data.
    const waitForNewer = waitsForNewer(slotName(task), records, ledger.unheard);
    if (waitForNewer) return waitForNewer;
    return flawed?.flaw ? waitsForFlaw(flawed.name, flawed.flaw) : undefined;
  }

  /**
   * The wait for a folder that was on a network file system, and is on the local disk now.
   * The leader has no record of such data, because every node has it.
   */
  async #waitForNetworkMount(task: Task, signal: AbortSignal): Promise<Wait | undefined> {
    const foldersOnLocalDisk = await this.#monitor.noteRemoteFolders([task]);
    const unmounted = foldersOnLocalDisk.filter((folder) =>
      this.#ledger.wasRemote(folder) && !mayMount(task, folder)
    );
    if (unmounted.length === 0) return undefined;
    // With the file `.fleet-local`, a person says that the folder is local from now on.
    const found = await this.#ports.describe(unmounted.map(localMark), signal);
    const marks = found.map(({ name }) => name);
    const unmarked = unmounted.find((folder) => !marks.includes(localMark(folder)));
    if (unmarked) return waitsForMount(unmarked);
    // All of them have that file, so the ledger forgets that they were remote.
    const stillRemote: string[] = [];
    this.#ledger.noteRemote(stillRemote, unmounted);
    return undefined;
  }

  async #waitForSecondWriter(task: Task, signal: AbortSignal): Promise<Wait | undefined> {
    const [writer] = await this.#monitor.secondWriters([task], signal);
    return writer && {
      Kind: "data-writer",
      Problem: `waits, because ${writerText(writer)}`,
      Ways: [{ Text: `stop it on the task's node: docker stop ${shellWord(writer.container)}` }],
    };
  }
}

/**
 * Whether a mount that the task makes in the folder also appears on the machine. Such a task may be
 * the very program that mounts the folder, so it must not wait for that mount.
 */
const mayMount = ({ Spec }: Task, folder: string): boolean =>
  (Spec.ContainerSpec?.Mounts ?? []).some(({ Source, BindOptions }) =>
    Source === folder && /^r?shared$/.test(BindOptions?.Propagation ?? "")
  );
