/** Checks data on its node before a task starts on it, and before it is copied or replaced. */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import {
  type Controller,
  type Executor,
  HeldError,
  InterruptedError,
  TemporaryError,
} from "@/src/core/task/controller.ts";
import type { DataRecord } from "@/src/model/data/data_records.ts";
import type { Assignments } from "@/src/model/calls/session.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import {
  dataMounts,
  dataNames,
  dataTitle,
  isFolder,
  isInside,
  isUnlisted,
  writtenSources,
} from "@/src/model/data/task_data.ts";
import { compareStates } from "@/src/model/tasks/task_state.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import type { Wait } from "@/src/model/tasks/wait.ts";
import type { AgentData } from "@/src/roles/agent/agent_ports.ts";
import { flawText, localMark, unmountedRefusal } from "../core/data_refusals.ts";
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import { newFoldersOf } from "../core/new_folders.ts";
import { FolderMounts, type FolderPorts } from "./folder_mounts.ts";
import { Ledger, type LedgerStorage } from "./ledger.ts";
import { explainDatabaseInUse } from "../core/task_writers.ts";
import { DataMonitor, type MonitorPorts } from "./data_monitor.ts";
import { StartWaits, type Step, type WaitPorts } from "./start_waits.ts";
import { DiskWatch } from "./disk_watch.ts";
import type { NewFolder } from "../../disks/new_folder.model.ts";
import { formerRefusal } from "../../inventory/core/former_user.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";

export interface DataPorts extends MonitorPorts, WaitPorts {
  readonly storage: LedgerStorage;
  /** Examines the mounts of folders. Without it, only the leader's records show a missing disk. */
  readonly folders?: FolderPorts;
  ensureFolder?(folder: NewFolder): Promise<void>;
  ensureBlank?(blank: Blank, signal: AbortSignal): Promise<void>;
}

export class DataGuard implements AgentData {
  readonly #ports: DataPorts;
  readonly #ledger: Ledger;
  readonly #monitor: DataMonitor;
  readonly #waits: StartWaits;
  readonly #disks: DiskWatch;

  constructor(ports: DataPorts) {
    this.#ports = ports;
    this.#ledger = new Ledger(ports.storage, ports.logger.faults);
    const folders = ports.folders && new FolderMounts(ports.folders, this.#ledger, ports.clock);
    this.#monitor = new DataMonitor(ports, this.#ledger, folders);
    this.#waits = new StartWaits(ports, this.#ledger, this.#monitor, folders);
    this.#disks = new DiskWatch(ports, this.#ledger, this.#monitor);
  }

  /** Takes the records of this node's data from a message of the leader. */
  apply(assignments: Assignments): void {
    this.#ledger.apply(assignments);
    if (assignments.update.some(({ kind }) => kind === "data")) this.#monitor.inspectSoon();
  }

  /**
   * Checks data before it is sent or saved, because the copy counts as the right data from then on.
   * @throws FleetError not-found if some of the data has a flaw; invalid if a container still uses
   * a former folder, because the path was renamed or covered by a mount after its start
   */
  async checkSource(names: readonly string[], signal: AbortSignal): Promise<void> {
    await this.#ledger.open(signal);
    const flawed = (await this.#monitor.inspect(names, signal)).find((data) => data.flaw);
    if (flawed?.flaw) {
      throw new FleetError(
        "not-found",
        `${flawText(flawed.name, flawed.flaw)}: see fleet volume ls`,
      );
    }
    const user = await this.#ports.formerUser?.(names, signal);
    if (user) throw formerRefusal(user);
  }

  /**
   * Checks data before a restore replaces it.
   * @throws FleetError invalid if the data's disk is not mounted, and would later hide the restored
   * files. A person can allow the restore with the file `.fleet-local` in the mount point.
   */
  async checkTarget(names: readonly string[], signal: AbortSignal): Promise<void> {
    // One name with an unfinished restore must not keep the others from being examined.
    for (const name of names) {
      const [data] = await this.#monitor.tryInspect([name], signal);
      const mount = data?.flaw?.mount;
      if (!mount) continue;
      const marks = await this.#ports.describe([localMark(mount)], signal);
      if (marks.length === 0) throw unmountedRefusal(name, mount);
    }
  }

  /**
   * Checks that no task writes to the data. Unlike the engine's list of running containers, this
   * includes the tasks that are just starting.
   * @throws FleetError conflict while a task that writes to the data runs, or is being started
   */
  checkUnused(names: readonly string[]): void {
    const mounts = [...this.#monitor.running].flatMap(dataMounts);
    const used = mounts.find(({ name, writes }) => writes && names.includes(name));
    if (used) throw new FleetError("conflict", `a task still uses ${dataTitle(used.name)}`);
  }

  /**
   * Answers the leader's question about all named volumes and these `folders`. Returns the result
   * of `describe`, with the flaws added.
   */
  async answer(
    folders: readonly string[],
    describe: () => Promise<NodeData[]>,
    signal: AbortSignal,
  ): Promise<NodeData[]> {
    await this.#ledger.open(signal);
    return await this.#monitor.compareWithLedger(
      (name) => !isUnlisted(name) || folders.includes(name),
      describe,
      signal,
    );
  }

  /** The records that this node had before the cluster was restored. */
  async recall(nodeId: string, signal: AbortSignal): Promise<DataRecord[]> {
    await this.#ledger.open(signal);
    return this.#ledger.recall(nodeId);
  }

  /** The names of the data that a failover or a restore may have left behind on this node. */
  async possiblyLeft(signal: AbortSignal): Promise<string[]> {
    await this.#ledger.open(signal);
    return this.#ledger.possiblyLeft();
  }

  /** Wraps the task's controller, so that each preparation and start passes the check first. */
  guard(task: Task, inner: Controller): Controller {
    if (!needsGuard(task)) return inner;
    this.#monitor.updateRunning(task);
    const resume: NonNullable<Controller["resume"]> = async (signal, births) => {
      await this.#check(task, inner, "starting", signal, true);
      await this.#start(task, () => inner.resume!(signal, this.#unrecorded(births)), signal);
    };
    return {
      prepare: async (signal, report) => {
        // The engine creates a missing volume together with the container.
        await this.#check(task, inner, "preparing", signal);
        await inner.prepare(signal, report);
      },
      start: async (signal, runs) => {
        await this.#check(task, inner, "starting", signal);
        await this.#start(task, () => inner.start(signal, runs), signal);
      },
      ...(inner.resume && { resume }),
      wait: async (signal, runs) => {
        // An earlier agent has started the task, and may not have recorded its folders.
        if (!this.#monitor.running.has(task)) this.#monitor.inspectSoon();
        this.#monitor.running.add(task);
        const exit = await this.#disks.stopAtFailure(task, inner, () => inner.wait(signal, runs));
        await this.#ended(task, signal);
        return exit;
      },
      shutdown: async (signal, maxGraceMs, grace) => {
        await inner.shutdown(signal, maxGraceMs, grace);
        await this.#ended(task, signal);
      },
      remove: (signal) => inner.remove(signal),
      facts: () => inner.facts(),
      // Tells the engine whether a person may start the stopped container, as with `docker start`.
      // That needs the consent of the outer wrappers (`isAllowed`), and no reason to wait here.
      allowStart: async (signal, isAllowed) => {
        const passes = isAllowed && !await this.#waits.waitOf(task, "starting", signal) &&
          !explainDatabaseInUse(task, this.#monitor.running);
        return await inner.allowStart?.(signal, passes) ?? true;
      },
    };
  }

  /**
   * Counts the task as running, and calls `start`.
   * @throws HeldError if a task of another service runs the same database on the same data
   */
  async #start(task: Task, start: () => Promise<void>, signal: AbortSignal): Promise<void> {
    // Nothing may be awaited between this check and adding the task, or two could pass together.
    const wait = explainDatabaseInUse(task, this.#monitor.running);
    if (wait) throw new HeldError(wait);
    this.#monitor.running.add(task);
    try {
      await start();
    } catch (error) {
      if (!signal.aborted) await this.#ended(task, signal);
      throw error;
    }
  }

  /**
   * `births` has the creation time that each folder must still have when a task resumes. This keeps
   * only the folders of which the ledger has no record.
   */
  #unrecorded(births: Readonly<Record<string, string>>): Record<string, string> {
    return Object.fromEntries(Object.entries(births).filter(([name]) => !this.#ledger.last(name)));
  }

  /**
   * Returns if the task may take this step.
   * @param isResume whether the node restarts a program that had ended. If the container runs
   * anyway, a person has started it without this check, so it is not trusted.
   * @throws HeldError while the task must wait; InterruptedError if it had already taken the step,
   * and its container cannot go on; TemporaryError if the check itself fails
   */
  async #check(
    task: Task,
    inner: Controller,
    step: Step,
    signal: AbortSignal,
    isResume = false,
  ): Promise<void> {
    // The task's state is past the step after a restart of the agent, and in a cluster that was
    // restored from a backup, which can list a task as started that ended long ago.
    const isPastStep = compareStates(task.Status.State, step) > 0;
    let refusal: Error | undefined;
    try {
      const wait = await this.#waits.waitOf(task, step, signal);
      if (wait) {
        refusal = await refusalForWait(inner, wait, { isPastStep, isResume });
      } else {
        await this.#ensureBlanks(task, step, signal);
        await this.#ensureFolders(task, step);
        if (isPastStep) refusal = await refusalIfGone(inner);
      }
    } catch (error) {
      signal.throwIfAborted();
      throw new TemporaryError(messageOf(error));
    }
    if (refusal) throw refusal;
  }

  /** The preparation creates volumes and a stack's own folder, so their owners are set after it. */
  async #ensureBlanks(task: Task, step: Step, signal: AbortSignal): Promise<void> {
    for (const blank of this.#ledger.blanksOf(dataNames(task))) {
      const isOfHost = isFolder(blank.Name) && !isInside(blank.Name, STACKS_FOLDER);
      if (isOfHost || step === "starting") await this.#ports.ensureBlank?.(blank, signal);
    }
  }

  async #ensureFolders(task: Task, step: Step): Promise<void> {
    const wasOnRam = (path: string) => !!this.#ledger.last(path)?.traits?.IsOnRam;
    for (const folder of newFoldersOf(task, wasOnRam)) {
      // The preparation creates a stack's own folder, with the project's files, owner and mode.
      if (step === "preparing" && isInside(folder.path, STACKS_FOLDER)) continue;
      await this.#ports.ensureFolder?.(folder);
    }
  }

  holdsDatabase(name: string): boolean {
    return this.#monitor.holdsDatabase(name);
  }

  /** Records the data as the task has left it. */
  async #ended(task: Task, signal: AbortSignal): Promise<void> {
    if (!this.#monitor.running.has(task)) return;
    await this.#monitor.tryInspect(dataNames(task), signal);
    this.#monitor.running.delete(task);
  }

  /** Follows the data of running tasks, and reports second writers, until the signal aborts. */
  async run(executor: Executor, signal: AbortSignal): Promise<void> {
    await Promise.all([this.#monitor.run(executor, signal), this.#disks.run(signal)]);
  }
}

/** The error for a task that has a reason to wait. Undefined if it may go on all the same. */
async function refusalForWait(
  controller: Controller,
  wait: Wait,
  { isPastStep, isResume }: { readonly isPastStep: boolean; readonly isResume: boolean },
): Promise<Error | undefined> {
  const { container } = await controller.facts();
  // A reason to wait only prevents a start. A container that runs already goes on.
  if (container?.PID && !isResume) return undefined;
  return isPastStep ? new InterruptedError(wait.Problem) : new HeldError(wait);
}

/** A task that has taken a step before can go on only if its container still exists. */
async function refusalIfGone(controller: Controller): Promise<Error | undefined> {
  const { container } = await controller.facts();
  return container ? undefined : new InterruptedError("its container is gone");
}

/** Whether the task has data, or a folder that the node must create. */
const needsGuard = (task: Task): boolean =>
  dataNames(task).length > 0 || writtenSources(task.Spec).length > 0 ||
  newFoldersOf(task, () => false).length > 0;
