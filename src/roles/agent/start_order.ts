import { abortable } from "../../base/abortable.ts";
import { type Controller, HeldError } from "../../core/task/controller.ts";
import { type Awaited, awaitedNames, forerunners } from "../../core/task/start_order.ts";
import type { Task, TaskStatus } from "../../model/tasks/task.ts";
import type { Wait } from "../../model/tasks/wait.ts";
import type { Runtime } from "../runtime.ts";

/** After this time, all tasks start without their dependencies, as they do with Docker Compose. */
const MAX_WAIT_MS = 120_000;
/** Waiting tasks look this often, and share one request to the leader. */
const LOOK_MS = 500;

interface Parts extends Runtime {
  /** The node's tasks, without those that cannot start before a manager answers. */
  readonly tasks: () => readonly { task: Task; status: TaskStatus }[];
  /** Asks the leader about dependencies on all nodes. Undefined without a session. */
  readonly ask: () => Promise<Awaited> | undefined;
  /** Resolves when the node's virtual addresses and ports lead to the tasks that serve. */
  readonly untilServed: (signal: AbortSignal) => Promise<void> | undefined;
}

/** Starts a task once its node can reach its dependencies, also after a reboot. */
export class StartOrder {
  readonly #parts: Parts;
  #untilMs: number | undefined;
  #look: Promise<(task: Task) => readonly string[]> | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Call this when the agent finds that containers have stopped in its absence. */
  begin(): void {
    this.#untilMs ??= this.#parts.clock.monotonic() + MAX_WAIT_MS;
  }

  /** Call this when the first manager answers, because some tasks cannot start before that. */
  renew(): void {
    if (this.#untilMs !== undefined) this.#untilMs = this.#parts.clock.monotonic() + MAX_WAIT_MS;
  }

  /** Resolves when a stopped task may run again. `say` gets the reason for the wait. */
  async until(task: Task, say: (reason: string) => void, signal: AbortSignal): Promise<void> {
    for (let wait; (wait = await this.#waitOf(task, signal));) say(wait.Problem);
    if (forerunners(task).length > 0) await this.#parts.untilServed(signal);
  }

  /** Holds back new tasks, such as those with which the managers have replaced an absent node's. */
  guard(task: Task, inner: Controller): Controller {
    // A plain task's address may still lead to its predecessor.
    if (forerunners(task).length === 0 && !task.Plain) return inner;
    return {
      prepare: (signal, report) => inner.prepare(signal, report),
      start: async (signal, runs) => {
        const wait = await this.#waitOf(task, signal);
        if (wait) throw new HeldError(wait);
        await this.#parts.untilServed(signal);
        await inner.start(signal, runs);
      },
      ...(inner.resume && { resume: (signal, births) => inner.resume!(signal, births) }),
      wait: (signal, runs) => inner.wait(signal, runs),
      shutdown: (signal, maxGraceMs, grace) => inner.shutdown(signal, maxGraceMs, grace),
      remove: (signal) => inner.remove(signal),
      facts: () => inner.facts(),
      allowStart: (signal, isAllowed) => inner.allowStart?.(signal, isAllowed),
    };
  }

  async #waitOf(task: Task, signal: AbortSignal): Promise<Wait | undefined> {
    const isOver = this.#parts.clock.monotonic() >= (this.#untilMs ?? -Infinity);
    if (isOver || forerunners(task).length === 0) return undefined;
    const awaited = await abortable(this.#look ??= this.#nextLook(), signal);
    const Services = awaited(task);
    if (Services.length === 0) return undefined;
    const Problem = `waiting for ${Services.join(", ")} after its node's restart`;
    return { Kind: "dependency", Problem, Services };
  }

  /** The node knows its own tasks before the leader does, and only the leader knows the others. */
  async #nextLook(): Promise<(task: Task) => readonly string[]> {
    const { clock, tasks, ask } = this.#parts;
    await new Promise<void>((resolve) => clock.after(LOOK_MS, resolve));
    this.#look = undefined;
    const own = Map.groupBy(
      tasks().map(({ task, status }): Task => ({ ...task, Status: status })),
      ({ ServiceAnnotations }) => ServiceAnnotations?.Name,
    );
    // After a failure, the tasks wait on.
    const told = await (ask() ?? Promise.resolve<Awaited>({})).catch(() => undefined);
    return (task) => {
      const remote = told ? told[task.ID] ?? [] : forerunners(task).map(({ name }) => name);
      return [...new Set([...awaitedNames(task, (name) => own.get(name) ?? []), ...remote])];
    };
  }
}
