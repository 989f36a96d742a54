/**
 * Runs a compose file's `pre_start`, `post_start` and `pre_stop` commands for a task's container.
 */
import { MAX_HOOK_OUTPUT } from "../../model/calls/bounded_reports.ts";
import type { HookOutput, Task } from "../../model/tasks/task.ts";
import type { FailedHooks } from "./container_facts.ts";
import { runPreStart } from "./pre_start.ts";
import type { TaskContainer } from "./task_container.ts";
import { NS_PER_MS } from "../../base/duration.ts";
import { settingsOf } from "../../model/containers/container_settings.ts";
import { hookText } from "./container_text.ts";
import type { EngineApi } from "./engine.ts";
import type { Inspection } from "./inspection.ts";
import { failureOf } from "./run_in_container.ts";
import { grantedSettings } from "./setting_request.ts";

const POST_START_MS = 600_000;
/** A longer grace period extends this limit. */
const PRE_STOP_MS = 60_000;
/** The longest delay that a timer takes. */
const MAX_TIMER_MS = 2 ** 31 - 1;

type Moment = "pre_start" | "post_start" | "pre_stop";

/** The hooks of a container's current run. A step that is tried again does not repeat its hooks. */
export class ContainerHooks {
  failed: FailedHooks = {};
  output: HookOutput = {};
  readonly #container: TaskContainer;
  readonly #done = new Set<Moment>();

  constructor(container: TaskContainer) {
    this.#container = container;
  }

  async runOnce(moment: Moment, signal: AbortSignal): Promise<void> {
    if (this.#done.has(moment)) return;
    const { parts, task, id = "" } = this.#container;
    const say = (text: string) => {
      const all = `${this.output[moment] ?? ""}\n${text}`.trim().slice(-MAX_HOOK_OUTPUT);
      if (all) this.output = { ...this.output, [moment]: all };
    };
    await this.#container.talk(() =>
      moment === "pre_start"
        ? runPreStart(parts, { task, container: id, say }, signal)
        : runHooks(parts.engine, { task, container: id, moment, say }, signal)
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
    this.output = {};
  }
}

/** The hooks of these moments run inside the container. */
type InnerMoment = "post_start" | "pre_stop";

/** How long all hooks of a moment may take together; 0 if the task has none. */
export function hookLimitMs({ Spec: { ContainerSpec } }: Task, moment: InnerMoment): number {
  if (!settingsOf(ContainerSpec)[moment]) return 0;
  if (moment === "post_start") return POST_START_MS;
  const graceMs = Math.ceil((ContainerSpec?.StopGracePeriod ?? 0) / NS_PER_MS);
  return Math.min(Math.max(PRE_STOP_MS, graceMs), MAX_TIMER_MS);
}

/** Runs the hooks in order. @throws Error at the first one that fails or takes too long */
async function runHooks(
  engine: EngineApi,
  { task, container, moment, say }: {
    readonly task: Task;
    readonly container: string;
    readonly moment: InnerMoment;
    /** Gets the output of each hook, without secrets. */
    readonly say: (text: string) => void;
  },
  signal: AbortSignal,
): Promise<void> {
  const limitMs = hookLimitMs(task, moment);
  if (limitMs === 0) return;
  const late = AbortSignal.timeout(limitMs);
  const bounded = AbortSignal.any([signal, late]);
  for (const [i, hook] of grantedSettings(task)[moment]!.entries()) {
    const name = `${moment} hook ${i + 1}`;
    const show = (found: Inspection, output: string) => say(hookText(found, output, hook));
    const failure = await failureOf(engine, container, hook, bounded, show)
      .catch((error: unknown) => {
        throw late.aborted ? new Error(`${name} did not end within ${limitMs / 1000}s`) : error;
      });
    if (!failure) continue;
    const { code, output } = failure;
    throw new Error(`${name} exited with code ${code}${output && `: ${output}`}`);
  }
}
