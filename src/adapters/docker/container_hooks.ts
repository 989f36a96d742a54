import type { FailedHooks } from "./container_facts.ts";
import { runHooks } from "./hooks.ts";
import { runPreStart } from "./pre_start.ts";
import type { TaskContainer } from "./task_container.ts";

type Moment = "pre_start" | "post_start" | "pre_stop";

/** The hooks of a container's current run. A step that is tried again does not repeat its hooks. */
export class ContainerHooks {
  failed: FailedHooks = {};
  readonly #container: TaskContainer;
  readonly #done = new Set<Moment>();

  constructor(container: TaskContainer) {
    this.#container = container;
  }

  async runOnce(moment: Moment, signal: AbortSignal): Promise<void> {
    if (this.#done.has(moment)) return;
    const { parts, task, id = "" } = this.#container;
    await this.#container.talk(() =>
      moment === "pre_start"
        ? runPreStart(parts, task, id, signal)
        : runHooks(parts.engine, { task, container: id, moment }, signal)
    );
    this.#done.add(moment);
  }

  skip(moment: Moment): void {
    this.#done.add(moment);
  }

  /** Begins a new run of the container. */
  reset(): void {
    this.#done.clear();
    this.failed = {};
  }
}
