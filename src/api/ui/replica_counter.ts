import type { Node } from "../../model/node.ts";
import type { Service } from "../../model/service.ts";
import { replicaCount } from "../../model/service_status.ts";
import type { CountedView, ReplicaCount } from "../../model/service_status.ts";
import type { Task } from "../../model/task.ts";
import type { Applied, View } from "../../model/view.ts";

/**
 * Follows the store, so that the feed can count replicas without a read, which would ask the other
 * managers. It holds the store's own objects, not copies.
 */
export class ReplicaCounter implements CountedView {
  readonly #nodes = new Map<string, Node>();
  readonly #services = new Map<string, Service>();
  readonly #tasks = new Map<string, Map<string, Task>>();

  constructor(view?: View) {
    for (const table of ["node", "service", "task"] as const) {
      for (const object of view?.all(table) ?? []) {
        this.apply({ op: "create", table, object } as Applied);
      }
    }
  }

  /** Returns the ids of the services whose counts may have changed. */
  apply({ op, table, object }: Applied): Iterable<string> {
    const put = <T>(map: Map<string, T>, value: T) =>
      op === "remove" ? map.delete(object.ID) : map.set(object.ID, value);
    if (table === "node") {
      const isDown = () => this.#nodes.get(object.ID)?.Status.State === "down";
      const wasDown = isDown();
      put(this.#nodes, object);
      return wasDown === isDown() ? [] : this.#services.keys();
    }
    if (table === "service") {
      put(this.#services, object);
      return [object.ID];
    }
    if (table !== "task" || !object.ServiceID) return [];
    const tasks = this.#tasks.get(object.ServiceID) ?? new Map<string, Task>();
    put(tasks, object);
    if (tasks.size > 0) this.#tasks.set(object.ServiceID, tasks);
    else this.#tasks.delete(object.ServiceID);
    return [object.ServiceID];
  }

  count(serviceId: string): ReplicaCount | undefined {
    const service = this.#services.get(serviceId);
    return service && replicaCount(this, service);
  }

  get(_table: "node", id: string): Node | undefined {
    return this.#nodes.get(id);
  }

  tasksOfService(id: string): Task[] {
    return [...this.#tasks.get(id)?.values() ?? []];
  }
}
