import { timeText } from "../../model/meta.ts";
import { slotName, type Task } from "../../model/tasks/task.ts";
import type { Change, View } from "../../model/view.ts";
import { MAX_VOLUMES, type Volume } from "../../model/data/volume.ts";
import { dataOf, type TaskData } from "../data/location/task_data.ts";
import { withUse } from "../data/location/uses.ts";
import { labelsOf } from "../data/location/current_data.ts";
import { placeOfSlot } from "../data/location/places.ts";
import { dataMounts, isFolder } from "../../model/data/task_data.ts";
import { isListedAsShared } from "../../model/data/shared_data.ts";
import { managersKnowVolumes } from "../../model/upgrade/gate.ts";

/**
 * Records which data the tasks of one scheduling pass will use. The records are stored before the
 * tasks get their nodes, so no task can write to data that the cluster does not know.
 */
export class Claims {
  readonly #view: View;
  readonly #nowMs: number;
  readonly #changed = new Map<string, Volume>();
  readonly #placed = new Map<string, Task[]>();
  /** Most passes never ask, so tasks enter `#placed` only then. */
  readonly #unsorted: Task[] = [];

  constructor(view: View, nowMs: number) {
    this.#view = view;
    this.#nowMs = nowMs;
  }

  /** The volume's record, with the claims of this pass. */
  get(name: string): Volume | undefined {
    return this.#changed.get(name) ?? this.#view.get("volume", name);
  }

  /** The tasks that this pass has placed on a node. They count as its load, but are not booked. */
  placedOn(nodeId: string): readonly Task[] {
    for (const task of this.#unsorted.splice(0)) {
      if (!this.#placed.has(task.NodeID!)) this.#placed.set(task.NodeID!, []);
      this.#placed.get(task.NodeID!)!.push(task);
    }
    return this.#placed.get(nodeId) ?? [];
  }

  /** Records that the task uses its data on its node. */
  add(task: Task): void {
    this.#unsorted.push(task);
    if (task.Slot === undefined || !task.Spec.ContainerSpec?.Mounts?.length) return;
    for (const data of [...dataOf(this.#view, task), ...this.#formerData(task)]) {
      const volume = this.get(data.name) ?? this.#newVolume(data.name);
      if (!volume) continue;
      const next = withUse(this.#view, volume, { task, data, nowMs: this.#nowMs });
      if (next !== volume) this.#changed.set(data.name, next);
    }
  }

  /**
   * The folders that were the slot's data before a label listed them as shared. Their records follow
   * the task, so that it does not return to outdated files when the label goes.
   */
  #formerData(task: Task): TaskData[] {
    const labels = labelsOf(this.#view, task);
    return dataMounts(task)
      .filter((mount) => mount.writes && isFolder(mount.name) && isListedAsShared(labels, mount))
      .filter(({ name }) => placeOfSlot(this.get(name), slotName(task)))
      .map((mount) => ({ ...mount, counts: false, isCommon: true }));
  }

  #newVolume(ID: string): Volume | undefined {
    if (this.#view.count("volume") + this.#changed.size >= MAX_VOLUMES) return undefined;
    if (!managersKnowVolumes(this.#view)) return undefined;
    const now = timeText(this.#nowMs);
    return { ID, Version: { Index: 0 }, CreatedAt: now, UpdatedAt: now, Places: [] };
  }

  changes(): Change[] {
    return [...this.#changed.values()].map((object) => ({
      op: this.#view.get("volume", object.ID) ? "update" : "create",
      table: "volume",
      object,
    }));
  }
}
