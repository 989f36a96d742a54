import type { ControlContext } from "@/src/core/control/context.ts";
import { perform } from "@/src/core/control/perform.ts";
import { schedule } from "@/src/core/scheduler/scheduler.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isFolder } from "@/src/model/data/task_data.ts";
import type { Change } from "@/src/model/view.ts";
import { makeTask } from "./make_task.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

export const NOW = Date.UTC(2026, 0, 1, 14, 2);
export const META = { Version: { Index: 0 }, CreatedAt: timeText(NOW), UpdatedAt: timeText(NOW) };

/** A small cluster in which the scheduler places the tasks. */
export class VolumeWorld {
  readonly store = new MemoryStore(FEATURES);
  nowMs = NOW;
  #index = 0;
  #ids = 0;

  constructor(...nodes: string[]) {
    this.apply(...nodes.map((ID): Change => {
      const object: Node = {
        ...META,
        ID,
        Spec: {},
        Role: "worker",
        Status: { State: "ready" },
        Description: { Hostname: ID, Levels: OWN_LEVELS, Volumes: {} },
      };
      return { op: "create", table: "node", object };
    }));
  }

  apply(...changes: readonly Change[]): void {
    this.store.apply(++this.#index, changes);
  }

  call<M extends Parameters<typeof perform>[1]>(
    method: M,
    args: Parameters<typeof perform<M>>[2],
  ): ReturnType<typeof perform<M>> {
    const tx = new Transaction(this.store, this.nowMs);
    const newId = () => `id${++this.#ids}`;
    const context = { tx, nowMs: this.nowMs, newId, managers: [] } as unknown as ControlContext;
    const result = perform(context, method, args);
    this.apply(...tx.changes());
    return result as ReturnType<typeof perform<M>>;
  }

  /**
   * Creates a task that mounts some data. Returns the task's node, or the reason why it is pending.
   */
  start(name: string, slot = 1, source = "data"): string {
    const [service, id] = [`service-of-${name}`, `${name}${slot}-${++this.#ids}`];
    const Type = isFolder(source) ? "bind" : "volume";
    const { NodeID: _, ...task } = makeTask(id, {
      ServiceID: service,
      ServiceAnnotations: { Name: name, Labels: {} },
      Slot: slot,
      Status: { State: "pending" },
      // The nodes have answered the question for its data.
      DataLook: this.#index,
      container: { Mounts: [{ Type, Source: source, Target: "/data" }] },
    });
    this.apply({ op: "create", table: "task", object: task });
    this.apply(...schedule(this.store, this.nowMs).changes);
    const placed = this.store.get("task", id)!;
    if (placed.NodeID === undefined) return placed.Status.Err ?? "";
    this.set(id, "running");
    this.nowMs += 1_000;
    return placed.NodeID;
  }

  set(id: string, State: Task["Status"]["State"]): void {
    const object = this.store.get("task", id)!;
    const Status = { ...object.Status, State };
    this.apply({
      op: "update",
      table: "task",
      object: { ...object, RunningAt: timeText(this.nowMs), Status },
    });
  }

  /** Reports the node's volumes, as happens after each start of a task with volumes. */
  report(nodeId: string, ...volumes: string[]): void {
    this.call("volume.report", { nodeId, volumes });
  }

  stopAll(): void {
    for (const { ID, Status } of [...this.store.all("task")]) {
      if (Status.State === "running") this.set(ID, "shutdown");
    }
  }

  lose(nodeId: string): void {
    const node = this.store.get("node", nodeId)!;
    const object = { ...node, Status: { State: "down" as const }, DownSince: timeText(this.nowMs) };
    this.apply({ op: "update", table: "node", object });
  }

  takeOver(nodeId: string): void {
    this.call("volume.take-over", { name: "data", nodeId });
    this.call("volume.taken-over", { names: ["data"], nodeId });
  }

  stay(): void {
    this.apply({
      op: "create",
      table: "cluster",
      object: {
        ...META,
        ID: "cluster",
        Spec: {},
        RootCA: { CACert: "", JoinTokens: { Worker: "", Manager: "" } },
        Policy: { Volumes: "stay" },
      },
    });
  }
}
