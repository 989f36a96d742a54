/** Waits for a project's containers by looking at them after each change. */
import type { ApiService, ApiTask } from "@/src/client/api_types.ts";
import { filtersText } from "@/src/client/query.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";
import { replicasOf } from "@/src/model/services/service.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { VerbContext } from "../verb.ts";
import { type Container, containersOf, tasksOf } from "./containers.ts";
import type { Project, ProjectService } from "./project.ts";
import { isOnlyCreated } from "@/src/model/containers/kept_containers.ts";
import { poll } from "../poll.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";

/** Time alone can end a wait, and so can a node's state. */
const MAX_PAUSE_MS = 500;

const POLLING = { everyMs: 500, maxFailures: 120 };
/** A look that takes longer is followed by a pause, so that a large stack keeps no manager busy. */
const SLOW_LOOK_MS = 100;

/** The longest that a look is put off for the leader's decisions. */
const DECISION_MS = 1_000;

/** Whether the task has ended, and the leader has yet to decide on a successor. */
const awaitsLeader = ({ DesiredState, Status }: ApiTask): boolean =>
  DesiredState === "running" && isTerminal(Status.State);

export interface Look {
  /** The services as they are now, without those that were removed. */
  readonly services: readonly ProjectService[];
  readonly tasks: readonly ApiTask[];
  readonly containers: readonly Container[];
}

/** A function also finds the services that are deployed later. */
interface Watched {
  readonly name: string;
  readonly services: Project["services" | "choose"];
}

export async function look(
  { client }: VerbContext,
  { name, services: chosen }: Watched,
  isCurrent = false,
): Promise<Look> {
  const query = { filters: filtersText([], stackFilter(name)) };
  const all = await client.get<ApiService[]>("/services", { query });
  const services = typeof chosen === "function"
    ? chosen(all)
    : chosen.flatMap(({ key, service: { ID } }) =>
      all.filter((one) => one.ID === ID).map((service) => ({ key, service }))
    );
  const tasks = await tasksOf(client, services, isCurrent ? { "_up-to-date": ["true"] } : {});
  return { services, tasks, containers: containersOf({ name, services, tasks }) };
}

/**
 * Returns the first result of `judge` that is not undefined. `judge` sets the time limit.
 * @param isCurrent leaves out the tasks of earlier specs
 * @throws the signal's reason
 */
export async function watch<T>(
  context: VerbContext,
  project: Watched,
  judge: (look: Look) => T | undefined | Promise<T | undefined>,
  { isCurrent = false, signal = new AbortController().signal } = {},
): Promise<T> {
  const { env } = context;
  const changes = new StackChanges(context, project.name);
  let judgedMs = env.now();
  try {
    for (;;) {
      const beganMs = env.now();
      const seen = await poll(env, { ...POLLING, signal }, () => look(context, project, isCurrent));
      const lookMs = env.now() - beganMs;
      signal.throwIfAborted();
      const isUndecided = seen.tasks.some(awaitsLeader);
      if (!isUndecided || env.now() - judgedMs >= DECISION_MS) {
        const result = await judge(seen);
        if (result !== undefined) return result;
        judgedMs = env.now();
      }
      if (lookMs > SLOW_LOOK_MS) await env.sleep(Math.min(lookMs, POLLING.everyMs), signal);
      await changes.next(signal);
    }
  } finally {
    changes.close();
  }
}

/** Whether nothing runs or is about to. A service that has just changed may have no task yet. */
export const haveEnded = ({ services, containers }: Look): boolean =>
  containers.every(({ state, service }) =>
    state === (isOnlyCreated(service) ? "created" : "exited")
  ) &&
  services.every(({ key, service }) =>
    replicasOf(service.Spec) === 0 || containers.some((one) => one.key === key)
  );

/** Tells a command when its stack may have changed. */
class StackChanges {
  readonly #context: Pick<VerbContext, "client" | "env">;
  readonly #path: string;
  readonly #closed = new AbortController();
  #mark: number | undefined;
  #request: Promise<void> | undefined;

  constructor(context: Pick<VerbContext, "client" | "env">, stack: string) {
    this.#context = context;
    this.#path = `${stackPath(stack)}/changes`;
  }

  /**
   * Returns once the stack has changed since the last call, and at the latest after half a second.
   * @throws the signal's reason
   */
  async next(signal: AbortSignal): Promise<void> {
    const ended = new AbortController();
    const pause = this.#context.env.sleep(MAX_PAUSE_MS, AbortSignal.any([signal, ended.signal]));
    this.#request ??= this.#ask().finally(() => this.#request = undefined);
    await Promise.race([this.#request, pause]).finally(() => ended.abort());
  }

  close(): void {
    this.#closed.abort();
  }

  async #ask(): Promise<void> {
    const { client, env } = this.#context;
    const { signal } = this.#closed;
    try {
      const query = { after: this.#mark };
      this.#mark = (await client.get<{ Mark: number }>(this.#path, { query, signal })).Mark;
    } catch {
      // The next look at the stack reports the failure.
      await env.sleep(MAX_PAUSE_MS, signal).catch(() => {});
    }
  }
}
