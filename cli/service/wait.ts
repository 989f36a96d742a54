import type { ApiNode, ApiService, ApiTask } from "@/src/client/api_types.ts";
import { interruptible } from "../interruptible.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { InterruptedError, NotConvergedError } from "../exit_codes.ts";
import { filtersText, segment } from "@/src/client/query.ts";
import { stepProgress } from "../render/progress.ts";
import { progressDisplay } from "../render/progress_display.ts";
import { INITIAL_PROGRESS, type Observation, type Outcome } from "../render/progress_state.ts";
import type { VerbContext } from "../verb.ts";
import { AGAIN, poll } from "../poll.ts";
import { dataWait, waitsForPerson } from "@/src/model/data/data_waits.ts";
import { withCause } from "@/src/base/errors.ts";

/** A reason must last this long before it ends the wait. The scheduler renews reasons lazily. */
const LASTING_MS = 5_000;
/** A wait prints at most this many reasons. */
const MAX_TOLD = 20;

/** Time between polls, as in Docker's client. */
const POLL_MS = 200;
const POLLING = { everyMs: POLL_MS, maxFailures: 75 };

export interface WaitOptions {
  readonly quiet?: boolean;
  /** True if the user requested the rollback. A completed rollback then counts as a success. */
  readonly rollback?: boolean;
  /** True if the service is being stopped. The state of its last update then does not matter. */
  readonly stop?: boolean;
}

/**
 * Shows a service's progress until the service has converged.
 * @throws InterruptedError after Ctrl-C, which stops the wait but not the deployment
 * @throws NotConvergedError when the update was paused or rolled back, or a task needs a person to
 * reach its data
 */
export async function waitForService(
  context: VerbContext,
  id: string,
  options: WaitOptions,
): Promise<void> {
  const { client, env } = context;
  let display = options.quiet ? undefined : progressDisplay(env.stdout);
  let state = INITIAL_PROGRESS;
  const data = new DataWatch();
  const outcome = await interruptible(
    env,
    (signal) =>
      poll(env, { ...POLLING, signal }, async () => {
        const seen = await look(client, id, signal);
        const { UpdateStatus: _, ...service } = seen.service;
        state = stepProgress(state, options.stop ? { ...seen, service } : seen, env.now());
        const reasons = state.outcome === undefined ? data.look(seen, env.now()) : [];
        for (const text of reasons) context.warn(text);
        // The display redraws its last lines, so it begins anew below the warnings.
        if (display && reasons.length > 0) display = progressDisplay(env.stdout);
        display?.show(state.lines);
        return state.outcome ?? AGAIN;
      }),
  );
  if (!outcome) {
    if (!options.quiet) {
      context.print("Operation continuing in background.");
      context.print(`Use \`fleet service ps ${id}\` to check progress.`);
    }
    throw new InterruptedError();
  }
  checkOutcome(outcome, options);
}

async function look(client: ApiClient, id: string, signal: AbortSignal): Promise<Observation> {
  const filters = filtersText([], { service: [id], "_up-to-date": ["true"] });
  const [service, tasks, nodes] = await Promise.all([
    client.get<ApiService>(`/services/${segment(id)}`, { signal }),
    client.get<ApiTask[]>("/tasks", { query: { filters }, signal }),
    client.get<ApiNode[]>("/nodes", { signal }),
  ]);
  const active = nodes.filter((node) => node.Status.State !== "down").map((node) => node.ID);
  return { service, tasks, activeNodes: new Set(active) };
}

function checkOutcome(outcome: Outcome, options: WaitOptions): void {
  if (outcome.kind === "paused") throw new NotConvergedError(outcome.message);
  if (outcome.kind === "rolled-back" && !options.rollback) {
    throw new NotConvergedError(
      withCause("the service was rolled back to its previous spec", outcome.message),
    );
  }
}

/** Watches a service for tasks that wait for their data. */
class DataWatch {
  readonly #told = new Set<string>();
  #sinceMs: number | undefined;

  /**
   * Returns the reasons that are new, in full length.
   * @throws NotConvergedError if a task has waited for a person for `LASTING_MS`
   */
  look({ service, tasks }: Observation, nowMs: number): string[] {
    const waiting = tasks.filter(dataWait).sort((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0));
    const text = (task: typeof tasks[number]) =>
      `${service.Spec.Name}.${task.Slot ?? task.NodeID}: ${dataWait(task)}`;
    const stuck = waiting.find(waitsForPerson);
    this.#sinceMs = stuck ? this.#sinceMs ?? nowMs : undefined;
    if (stuck && nowMs - this.#sinceMs! >= LASTING_MS) throw new NotConvergedError(text(stuck));
    const news = waiting.filter((task) => !waitsForPerson(task)).map(text)
      .filter((line) => !this.#told.has(line)).slice(0, MAX_TOLD - this.#told.size);
    for (const line of news) this.#told.add(line);
    return news;
  }
}
