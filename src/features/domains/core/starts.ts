import type { WebAssignment } from "@/src/model/calls/session.ts";

/**
 * Chooses what a new proxy task starts with. Only a running proxy can check a configuration, so
 * each failed start leads to a safer one: the wanted one, the last good one, and one without sites.
 */
export class Starts {
  #good: WebAssignment | undefined;
  #running: string | undefined;
  /** The first two tasks that were prepared since a proxy last ran. */
  #tried: string[] = [];

  /** @param wanted undefined if HAProxy is known to refuse it */
  choose(taskId: string, proxy: string, wanted: WebAssignment | undefined): WebAssignment {
    const choices = [wanted, this.#good].filter((web) => web !== undefined);
    // A task that has run is reloading or stopping.
    if (taskId === this.#running) return choices.at(-1) ?? { proxy, sites: [] };
    if (this.#tried.length < 2 && !this.#tried.includes(taskId)) this.#tried.push(taskId);
    return choices[this.#tried.indexOf(taskId)] ?? { proxy, sites: [] };
  }

  /** Notes that the task's HAProxy answers. Returns true if another task did so last. */
  noteRunning(taskId: string): boolean {
    const isNew = taskId !== this.#running;
    this.#running = taskId;
    this.#tried = [];
    return isNew;
  }

  noteGood(web: WebAssignment): void {
    this.#good = web;
  }
}
