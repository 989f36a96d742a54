import type { ApiNode, ApiService, ApiTask } from "../../src/client/api_types.ts";
import { ApiError, ConnectError } from "../../src/client/client.ts";
import { EXIT } from "../exit_codes.ts";
import { filtersText } from "../../src/client/query.ts";
import { stepProgress } from "../render/progress.ts";
import { INITIAL_PROGRESS } from "../render/progress_state.ts";
import type { ProgressState } from "../render/progress_state.ts";
import type { VerbContext } from "../verb.ts";
import { lastLogLines } from "./last_lines.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import { applyKnownOutcomes } from "./known_outcomes.ts";
import type { Look } from "./known_outcomes.ts";
import { withoutHealth, withShortMonitors } from "../project/quick_look.ts";
import type { Verdict } from "../../src/model/stack_version.ts";

const POLL_MS = 300;
const UP_POLL_MS = 125;
/** `fleet up` confirms its first look at once, because unchanged services need no more. */
const SECOND_LOOK_MS = 5;
/** A takeover gives up on a service after so many failed tasks, because the project is down. */
const MAX_TAKEOVER_FAILURES = 4;
/**
 * Number of consecutive failed polls before the wait gives up. Polls can fail during a leader
 * change or an agent restart.
 */
const MAX_FAILURES = 60;
/** Number of log lines to show for a failed task. */
const LOG_LINES = 10;

/**
 * A service to wait for. `changed` is false if this deployment left the service as it was. The wait
 * then ignores the service's update status, which stems from an earlier update.
 */
export interface AwaitedService {
  readonly id: string;
  readonly changed: boolean;
}

export interface StackWaitOptions {
  readonly quiet: boolean;
  readonly timeoutMs: number;
  /** Set by `fleet up`, which waits about as long as Docker Compose. */
  readonly until?: "started" | "healthy" | undefined;
  /** Set during a takeover, which handles Ctrl-C itself: the wait throws this signal's reason. */
  readonly takeover?: AbortSignal | undefined;
  /** Receives the verdict. An interrupted wait has none. */
  readonly concluded?: (verdict: Verdict) => Promise<void>;
}

/**
 * Waits up to `timeoutMs` until every service has converged or failed, and prints the progress.
 * Then prints the latest failure of each service that has not converged, with the last log lines of
 * the failed task. Ctrl-C ends the wait, not the deployment.
 * @returns the exit code
 */
export async function waitForStack(
  context: VerbContext,
  stack: string,
  services: ReadonlyMap<string, AwaitedService>,
  { quiet, timeoutMs, until: goal, takeover, concluded }: StackWaitOptions,
): Promise<number> {
  const { env } = context;
  const until = env.now() + timeoutMs;
  const states = new Map<string, ProgressState>(
    [...services.values()].map(({ id }) => [id, INITIAL_PROGRESS]),
  );
  const unchanged = new Set(
    [...services.values()].filter(({ changed }) => !changed).map(({ id }) => id),
  );
  const said = new Map<string, string>();
  const controller = new AbortController();
  const stopListening = env.onInterrupt(() => controller.abort());
  const open = () => [...states].filter(([, state]) => !state.outcome).map(([id]) => id);
  let failures = 0;
  let pollMs = goal ? SECOND_LOOK_MS : POLL_MS;
  try {
    while (open().length > 0 && env.now() < until) {
      try {
        takeover?.throwIfAborted();
        let look = await lookAt(context, stack, unchanged, controller.signal);
        if (goal === "started") look = withoutHealth(look);
        if (takeover) failCrashLoops(states, look);
        else if (goal) look = withShortMonitors(look, unchanged);
        for (const id of open()) step(context, id, look, states, said, quiet);
        applyKnownOutcomes(states, look);
        failures = 0;
      } catch (error) {
        const passing = error instanceof ConnectError ||
          (error instanceof ApiError && error.status >= 500);
        if (!passing || ++failures > MAX_FAILURES) throw error;
      }
      if (open().length > 0) await env.sleep(failures > 0 ? POLL_MS : pollMs, controller.signal);
      pollMs = goal ? UP_POLL_MS : POLL_MS;
    }
  } catch (error) {
    takeover?.throwIfAborted();
    if (!controller.signal.aborted) throw error;
    if (!quiet) context.print(`Deployment continues in the background: fleet stack ps ${stack}`);
    return EXIT.ok;
  } finally {
    stopListening();
  }
  const reasons: string[] = [];
  const warn = (line: string) => {
    reasons.push(line);
    context.warn(line);
  };
  const code = await conclude({ ...context, warn }, services, states, quiet, stack, timeoutMs);
  if (code !== EXIT.ok) await concluded?.({ Result: "failed", Reason: reasons.join("\n") });
  // Tasks that have only started can still fail, so the leader gives that verdict.
  else if (goal !== "started") await concluded?.({ Result: "converged" });
  return code;
}

function failCrashLoops(states: Map<string, ProgressState>, { tasks }: Look): void {
  for (const [id, state] of states) {
    const failed = tasks.filter(({ ServiceID, Status }) =>
      ServiceID === id && ["failed", "rejected"].includes(Status.State)
    );
    if (state.outcome || failed.length < MAX_TAKEOVER_FAILURES) continue;
    states.set(id, { ...state, outcome: { kind: "paused", message: "its tasks keep failing" } });
  }
}

async function lookAt(
  { client }: VerbContext,
  stack: string,
  unchanged: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Look> {
  const filters = stackFilter(stack);
  const [services, tasks, nodes] = await Promise.all([
    client.get<ApiService[]>("/services", { query: { filters: filtersText([], filters) }, signal }),
    client.get<ApiTask[]>("/tasks", {
      query: { filters: filtersText([], { ...filters, "_up-to-date": ["true"] }) },
      signal,
    }),
    client.get<ApiNode[]>("/nodes", { signal }),
  ]);
  return {
    services: new Map(services.map((service) => {
      const { UpdateStatus: _, ...rest } = service;
      return [service.ID, unchanged.has(service.ID) ? rest : service];
    })),
    tasks,
    activeNodes: new Set(
      nodes.filter((node) => node.Status.State !== "down").map((node) => node.ID),
    ),
  };
}

function step(
  context: VerbContext,
  id: string,
  look: Look,
  states: Map<string, ProgressState>,
  said: Map<string, string>,
  quiet: boolean,
): void {
  const service = look.services.get(id);
  const before = states.get(id) ?? INITIAL_PROGRESS;
  if (!service) {
    states.set(id, { ...before, outcome: { kind: "paused", message: "the service was removed" } });
    return;
  }
  const tasks = look.tasks.filter((task) => task.ServiceID === id);
  const now = context.env.now();
  const state = stepProgress(before, { service, tasks, activeNodes: look.activeNodes }, now);
  states.set(id, state);
  if (quiet) return;
  const name = service.Spec.Name ?? id;
  if (state.outcome?.kind === "converged") context.print(`${name}: converged`);
  else {
    const trouble = newestFailure(tasks)?.Status.Err ?? "";
    if (trouble !== "" && said.get(id) !== trouble) {
      said.set(id, trouble);
      context.print(`${name}: ${trouble}`);
    }
  }
}

/**
 * Returns the newest task that has an error, either because it failed or because it cannot start.
 */
function newestFailure(tasks: readonly ApiTask[]): ApiTask | undefined {
  return [...tasks].filter((task) => (task.Status.Err ?? "") !== "")
    .sort((a, b) => (a.Status.Timestamp ?? "") < (b.Status.Timestamp ?? "") ? 1 : -1)[0];
}

async function conclude(
  context: VerbContext,
  services: ReadonlyMap<string, AwaitedService>,
  states: ReadonlyMap<string, ProgressState>,
  quiet: boolean,
  stack: string,
  timeoutMs: number,
): Promise<number> {
  const bad: string[] = [];
  for (const [name, { id }] of services) {
    const outcome = states.get(id)?.outcome;
    if (outcome?.kind === "converged") continue;
    bad.push(name);
    context.warn(
      outcome === undefined
        ? `${name}: failed: did not converge within ${Math.round(timeoutMs / 1000)} s`
        : outcome.kind === "rolled-back"
        ? `${name}: rolled back: ${outcome.message}`
        : `${name}: failed: ${outcome.message}`,
    );
    await explain(context, id);
  }
  if (bad.length === 0) {
    if (!quiet) context.print(`Stack ${stack} converged`);
    return EXIT.ok;
  }
  context.warn(`Stack ${stack} did not converge: ${bad.join(", ")}`);
  return EXIT.notConverged;
}

/** Prints a service's latest failure and the last log lines of that task. */
async function explain(context: VerbContext, serviceId: string): Promise<void> {
  try {
    const tasks = await context.client.get<ApiTask[]>("/tasks", {
      query: { filters: filtersText([], { service: [serviceId] }) },
    });
    const task = newestFailure(tasks);
    if (!task) return;
    context.warn(`    task ${task.ID}: ${task.Status.Err}`);
    // Continue without the log if the task's node is unreachable or too slow.
    const lines = await lastLogLines(context, task, LOG_LINES).catch(() => []);
    for (const line of lines) context.warn(`    | ${line}`);
  } catch (error) {
    // These details are optional: the service's failure was already printed.
    if (!(error instanceof ApiError || error instanceof ConnectError)) throw error;
  }
}
