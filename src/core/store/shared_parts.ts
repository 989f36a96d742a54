import type { Task } from "../../model/task.ts";

/**
 * Maximum number of service versions in the cache of shared fields. When it is full, the cache is
 * cleared. New tasks then share no fields with older tasks, which only costs memory.
 */
const MAX_VERSIONS = 10_000;
/** Fields that are equal in all tasks of one service version. */
const PARTS = ["Spec", "ServiceAnnotations"] as const satisfies (keyof Task)[];

/**
 * Deduplicates equal fields among the tasks of a service. Each task is decoded from its own log
 * entry with a full copy of the spec. With many tasks, these copies would take most of a manager's
 * memory. Sharing is safe because objects in the store are never changed in place.
 */
export class SharedParts {
  readonly #newest = new Map<string, { readonly text: string; readonly value: unknown }>();

  /** Returns the task itself, or an equal one with shared fields. */
  share(task: Task): Task {
    if (!task.ServiceID) return task;
    let shared: Record<string, unknown> | undefined;
    for (const part of PARTS) {
      const own = task[part];
      if (own === undefined) continue;
      const value = this.#value(`${task.ServiceID}/${task.SpecVersion?.Index}/${part}`, own);
      if (value !== own) (shared ??= { ...task } as Record<string, unknown>)[part] = value;
    }
    return (shared ?? task) as unknown as Task;
  }

  #value(key: string, own: unknown): unknown {
    const text = JSON.stringify(own);
    const newest = this.#newest.get(key);
    if (newest?.text === text) return newest.value;
    if (this.#newest.size >= MAX_VERSIONS * PARTS.length) this.#newest.clear();
    this.#newest.set(key, { text, value: own });
    return own;
  }
}
