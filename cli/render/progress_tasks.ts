import type { ApiTask } from "@/src/client/api_types.ts";
import {
  MAX_BARS,
  type Observation,
  type ProgressLine,
  type ProgressState,
  withLine,
} from "./progress_state.ts";
import { shortId } from "./text.ts";
import { finishedTasks, lastTasks } from "@/src/model/tasks/task_endings.ts";
import { poorHealth } from "@/src/model/tasks/task_health.ts";
import { isStopped } from "@/src/model/services/stopped.ts";

/** How far a task's progress bar is filled in each state. Tasks in other states are ignored. */
const STEPS: Readonly<Record<string, number>> = {
  new: 1,
  allocated: 2,
  pending: 3,
  assigned: 4,
  accepted: 5,
  preparing: 6,
  ready: 7,
  starting: 8,
  running: 9,
  complete: 10,
  shutdown: 11,
  failed: 12,
  rejected: 13,
};
/** Number of steps in a task's progress bar. The bar is full when the task is running. */
const BAR_STEPS = 9;
/** State names are padded to this width, so that the progress bars line up. */
const STATE_WIDTH = "preparing".length;
/** Error messages longer than this are truncated. */
const MAX_ERROR = 75;

/** Updates the display for a replicated or global service. */
export function serviceProgress(
  before: ProgressState,
  seen: Observation,
): { state: ProgressState; converged: boolean } {
  const global = seen.service.Spec.Mode?.Global !== undefined;
  const tasks = global ? tasksByNode(seen) : tasksBySlot(seen);
  const wanted = global ? tasks.size : seen.service.Spec.Mode?.Replicated?.Replicas ?? 1;
  if (global && wanted === 0 && !isStopped(seen.service.Spec)) {
    const waiting = { id: "overall progress", text: "waiting for new tasks" };
    return { state: withLine(before, waiting), converged: false };
  }
  const { state: numbered, ids } = global
    ? { state: before, ids: new Map([...tasks.keys()].map((id) => [id, shortId(String(id))])) }
    : slotNumbers(before, [...tasks.keys()] as number[], wanted);
  const { Spec, Schedule } = seen.service;
  // A scheduled service rests after a run, whatever its result.
  const ended = (Schedule ? lastTasks : finishedTasks)(Spec, seen.tasks)
    .filter(({ NodeID = "" }) => !global || seen.activeNodes.has(NodeID));
  const running = [...tasks.values()].filter(isRunning).length + ended.length;
  const converged = running === wanted;
  let state = withLine(numbered, overallLine(running, wanted, before.rollback));
  if (wanted <= MAX_BARS) {
    state = withEmptyBars(state, global ? [...ids.values()] : allIds(wanted));
    for (const [key, task] of tasks) {
      const id = ids.get(key);
      const line = id === undefined ? undefined : taskLine(id, task, before.rollback);
      if (line) state = withLine(state, line);
    }
  }
  return { state, converged };
}

/** Whether an observed or desired state comes after `running`. */
function isPastRunning(state: string | undefined): boolean {
  return (STEPS[state ?? ""] ?? 0) > BAR_STEPS;
}

/**
 * Picks one task per slot: the task whose desired state comes first in `STEPS`. Ties are broken by
 * the observed state, in the same order. Ignores tasks on nodes that are down.
 */
export function tasksBySlot(seen: Observation): Map<number, ApiTask> {
  return pickTasks(seen, (task) => task.Slot ?? 0);
}

export function tasksByNode(seen: Observation): Map<string, ApiTask> {
  return pickTasks(seen, (task) => task.NodeID || undefined);
}

function pickTasks<K>(seen: Observation, keyOf: (task: ApiTask) => K | undefined): Map<K, ApiTask> {
  const picked = new Map<K, ApiTask>();
  for (const task of seen.tasks) {
    const rank = rankOf(task);
    const key = keyOf(task);
    if (rank === undefined || key === undefined) continue;
    if (task.NodeID && !seen.activeNodes.has(task.NodeID)) continue;
    const other = picked.get(key);
    if (other === undefined || rank < (rankOf(other) ?? Infinity)) picked.set(key, task);
  }
  return picked;
}

function rankOf(task: ApiTask): number | undefined {
  const desired = STEPS[task.DesiredState];
  const observed = STEPS[task.Status.State];
  return desired === undefined || observed === undefined ? undefined : desired * 100 + observed;
}

function isRunning(task: ApiTask): boolean {
  return !isPastRunning(task.DesiredState) && task.Status.State === "running" &&
    !poorHealth(task.Status);
}

/**
 * Gives each new slot the next display number. In the result, `ids` maps each slot to a label such
 * as `2/5`. A slot gets no label if its display number is greater than `wanted`.
 */
export function slotNumbers(
  state: ProgressState,
  slots: readonly number[],
  wanted: number,
): { state: ProgressState; ids: Map<number, string> } {
  const numbers = new Map(state.slots);
  for (const slot of [...slots].sort((a, b) => a - b)) {
    if (!numbers.has(slot)) numbers.set(slot, numbers.size + 1);
  }
  const ids = new Map<number, string>();
  for (const slot of slots) {
    const number = numbers.get(slot) ?? 0;
    if (number <= wanted) ids.set(slot, `${number}/${wanted}`);
  }
  return { state: { ...state, slots: numbers }, ids };
}

function allIds(wanted: number): string[] {
  return Array.from({ length: wanted }, (_, index) => `${index + 1}/${wanted}`);
}

function withEmptyBars(state: ProgressState, ids: readonly string[]): ProgressState {
  let next = state;
  for (const id of ids) {
    if (!next.lines.some((line) => line.id === id)) next = withLine(next, { id, text: "" });
  }
  return next;
}

function overallLine(running: number, wanted: number, rollback: boolean): ProgressLine {
  const text = `${running} out of ${wanted} tasks`;
  return { id: "overall progress", text: rollback ? `rolling back update: ${text}` : text };
}

/**
 * The line for a task, showing its error or its progress bar. Returns undefined if the task is past
 * the bar's last state, so that the display keeps the previous line.
 */
export function taskLine(
  id: string,
  task: ApiTask,
  rollback: boolean,
  steps = BAR_STEPS,
): ProgressLine | undefined {
  if (task.Status.Err) return { id, text: errorText(task.Status.Err) };
  const step = STEPS[task.Status.State] ?? 0;
  if (isPastRunning(task.DesiredState) && steps === BAR_STEPS) return undefined;
  if (step > steps) return undefined;
  return {
    id,
    text: task.Status.State.padEnd(STATE_WIDTH),
    step: rollback ? steps - step : step,
    steps,
  };
}

function errorText(error: string): string {
  const line = error.replaceAll("\n", " ");
  return line.length > MAX_ERROR ? `${line.slice(0, MAX_ERROR - 1)}…` : line;
}
