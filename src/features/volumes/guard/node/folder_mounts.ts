/**
 * Remembers in the node's ledger file which disks and network shares hold the folders that tasks
 * mount. Before a start, it makes the task wait if one of them is no longer mounted.
 */
import type { Clock } from "@/src/base/clock.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { DataTraits } from "@/src/model/data/volume.ts";
import type { Wait } from "@/src/model/tasks/wait.ts";
import {
  awaitedFolders,
  isAwaited,
  type MissingMounts,
  type Remains,
  waitsForLateMount,
} from "../core/late_mounts.ts";
import {
  bareMounts,
  type FolderRecord,
  recordAtStart,
  recordInUse,
} from "../core/folder_record.ts";
import type { Ledger } from "./ledger.ts";

/** A call throws a FleetError if a file system does not answer. */
export interface FolderPorts {
  /** The folder's real path, and its mounts now. The folder need not exist. */
  traitsOf(folder: string): Promise<DataTraits>;
  /**
   * What is left of a folder while nothing is mounted at `point`.
   * @param path the folder without symbolic links
   */
  remainsOf(path: string, point: string): Promise<Remains>;
  missingBootMounts(path: string): MissingMounts;
}

/** The ledger must be open. */
export class FolderMounts {
  readonly #ports: FolderPorts;
  readonly #ledger: Ledger;
  readonly #clock: Clock;

  constructor(ports: FolderPorts, ledger: Ledger, clock: Clock) {
    this.#ports = ports;
    this.#ledger = ledger;
    this.#clock = clock;
  }

  /**
   * Returns why the task must not start, or undefined if it may. In that case, this first writes
   * the mounts of its folders to the ledger file, so that they outlast a power cut after the start.
   */
  async waitOf(task: Task): Promise<Wait | undefined> {
    const records = new Map<string, FolderRecord>();
    for (const folder of awaitedFolders(task)) {
      const traits = await this.#ports.traitsOf(folder);
      const point = await this.#awaitedMount(task, folder, traits);
      if (point !== undefined) return waitsForLateMount(folder, point);
      records.set(folder, recordAtStart(this.#ledger.folder(folder), traits, this.#clock.now()));
    }
    const hasChanged = this.#ledger.noteFolders(records);
    const hasMounts = [...records.values()].some(({ traits }) => traits.Mounts.length > 0);
    if (hasChanged && hasMounts) await this.#ledger.flush();
    return undefined;
  }

  /** The first mount point of the folder that the task must wait for. */
  async #awaitedMount(task: Task, folder: string, now: DataTraits): Promise<string | undefined> {
    const { around, ofPool } = this.#ports.missingBootMounts(now.Path);
    for (const point of ofPool) {
      if (!(await this.#ports.remainsOf(now.Path, point)).isMarked) return point;
    }
    const record = this.#ledger.folder(folder);
    if (!record) return await this.#awaitedAtFirstUse(now.Path, around);
    if (this.#isLossAccepted(task, folder, record)) return undefined;
    const unmountedPoints = bareMounts(record, now);
    for (const point of unmountedPoints) {
      const remains = await this.#ports.remainsOf(now.Path, point);
      if (isAwaited(record, point, remains)) return point;
    }
    return undefined;
  }

  /** The disk would later hide what the task writes. A folder that has files there is in use. */
  async #awaitedAtFirstUse(path: string, missing: readonly string[]): Promise<string | undefined> {
    for (const point of missing) {
      const { isMarked, changedMs } = await this.#ports.remainsOf(path, point);
      if (!isMarked && changedMs === undefined) return point;
    }
    return undefined;
  }

  /**
   * Data that a task needs is checked before its mounts are, and lost data holds the task back. If
   * the task gets here with data that was found lost (`hasFlaw`), a person has accepted the loss.
   */
  #isLossAccepted(task: Task, folder: string, record: FolderRecord): boolean {
    return !!record.hasFlaw && this.#ledger.needsOf(task.ID).includes(folder);
  }

  /** Records the disks that were mounted at or above the folders of tasks while those run. */
  async follow(tasks: readonly Task[]): Promise<void> {
    await this.#recordMountsInUse(tasks.flatMap(awaitedFolders));
  }

  /** Records those folders of running tasks that have no record. */
  async adopt(tasks: readonly Task[]): Promise<void> {
    await this.#recordMountsInUse(
      tasks.flatMap(awaitedFolders).filter((folder) => !this.#ledger.folder(folder)),
    );
  }

  async #recordMountsInUse(folders: readonly string[]): Promise<void> {
    for (const folder of new Set(folders)) {
      const traits = await this.#ports.traitsOf(folder).catch(() => undefined);
      if (!traits) continue;
      const before = this.#ledger.folder(folder);
      const record = recordInUse(before, traits, this.#clock.now());
      if (record !== before) this.#ledger.noteFolders(new Map([[folder, record]]));
    }
  }
}
