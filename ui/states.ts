/** The colour and the word for the state of a task, service or node. All pages use these. */
import type { NodeRow, ServiceCount, ServiceRow, TaskRow } from "@/src/api/ui/rows.ts";
import type { ListedJob } from "@/src/features/jobs/listed_job.model.ts";
import { machineState, machineWords } from "@/src/model/nodes/machine_state.ts";
import type { Problem } from "@/src/model/problem.ts";
import type { ReadinessState } from "@/src/model/services/readiness.ts";
import { jobWord, leadingJob } from "./jobs.ts";

export type Tone = "ok" | "busy" | "bad" | "idle";

export interface State {
  readonly tone: Tone;
  readonly label: string;
  /** Set if a job explains the state. */
  readonly isPlanned?: true;
}

export const state = (tone: Tone, label: string): State => ({ tone, label });

/** An app that works, although it has a problem, such as an update that was undone. */
export const WARNING = state("busy", "Warning");
export const UPDATING = state("busy", "Updating");
export const ROLLING_BACK = state("busy", "Rolling back");

export const jobState = (job: ListedJob): State => ({
  tone: "busy",
  label: jobWord(job),
  isPlanned: true,
});

export function taskState(
  task: Pick<TaskRow, "state" | "desired" | "message" | "error">,
  isNodeDown: boolean,
): State {
  const { state: now, desired, message, error } = task;
  if (["failed", "rejected", "orphaned"].includes(now)) return state("bad", now);
  if (["complete", "shutdown", "remove"].includes(now)) return state("idle", now);
  if (isNodeDown) return state("bad", "machine is down");
  if (now === "stopped") return state("busy", "stopped at the engine");
  // Docker's `ready` means that the task does not run yet, usually after a crash.
  if (now === "ready") return state("busy", "waits to start");
  if (now !== "running") return state(error ? "bad" : "busy", now);
  if (desired !== "running" && desired !== "complete") return state("busy", "stopping");
  if (message === "unhealthy") return state("bad", message);
  return message === "health: starting" ? state("busy", "starting") : state("ok", now);
}

export function nodeState(node: Pick<NodeRow, "state" | "availability">, isSilent = false): State {
  const { availability } = node;
  const isDown = node.state === "down";
  const now = machineState({ isDown, isSilent: isSilent || node.state !== "ready", availability });
  const { tone, text } = machineWords(now, availability === "drain");
  return state(tone, text);
}

export const isAbout = ({ Page, Severity }: Problem, service: Pick<ServiceRow, "id">): boolean =>
  Page === `#/service/${service.id}` && Severity !== "notice";

const READINESS: Readonly<Record<ReadinessState, State>> = {
  stopping: state("busy", "Stopping"),
  stopped: state("idle", "Stopped"),
  blocked: state("bad", "Cannot start"),
  waiting: state("busy", "Waiting"),
  starting: state("busy", "Starting"),
  failed: state("bad", "Down"),
  restarting: state("busy", "Restarting"),
  unhealthy: state("bad", "Unhealthy"),
  checking: state("busy", "Starting"),
  running: state("ok", "Running"),
  finished: state("idle", "Finished"),
  idle: state("idle", "No replicas"),
};
/** A job takes a service through these states by plan. */
const PASSING: readonly ReadinessState[] = ["stopping", "stopped", "waiting", "starting"];

/**
 * Words the managers' readiness. Their problems come first, because they outlast the moments in
 * which a crashing program runs. `jobs` are those of the service's app.
 */
export function serviceState(
  service: Pick<ServiceRow, "id" | "stopped" | "scheduled" | "update">,
  { readiness, running, stopped }: ServiceCount,
  problems: readonly Problem[],
  jobs: readonly ListedJob[],
): State {
  if (service.stopped) return READINESS[readiness];
  const own = problems.filter((problem) => isAbout(problem, service));
  if (own.some(({ Kind }) => Kind === "tasks-fail")) return state("bad", "Failing");
  const isShort = ({ Kind, Severity }: Problem) => Kind.endsWith("-wait") && Severity !== "error";
  if (!own.every(isShort)) return running > 0 ? state("busy", "Degraded") : state("bad", "Failing");
  if (stopped) return state("busy", "Stopped at the engine");
  if (service.scheduled && readiness === "idle") return state("idle", "Scheduled");
  if (service.update === "rollback_started") return ROLLING_BACK;
  const job = leadingJob(jobs);
  if (job && PASSING.includes(readiness)) return jobState(job);
  return service.update === "updating" ? UPDATING : READINESS[readiness];
}

/** Amber only if nothing is an error and no task is lost. */
export const toneOfProblems = (problems: readonly Problem[]): Tone =>
  problems.some(({ Severity, Tasks, IsDown }) => Severity === "error" || Tasks || IsDown)
    ? "bad"
    : "busy";

/** Sums up many states in a few words, such as `2 not healthy`. The worst group is named. */
export function summaryOf(
  states: readonly State[],
  [good, poor]: readonly [good: string, poor: string],
): string {
  const warned = states.filter((one) => one === WARNING).length;
  const changing = states.filter((one) => one.isPlanned || one === UPDATING).length;
  const fine = states.filter(({ tone }) => tone === "ok").length;
  const wrong = states.filter(({ tone }) => tone === "bad" || tone === "busy").length - warned -
    changing;
  if (wrong > 0) return `${wrong} ${poor}`;
  if (changing > 0) return `${changing} changing`;
  return `${fine + warned} ${good}${warned > 0 ? `, ${warned} with warnings` : ""}`;
}
