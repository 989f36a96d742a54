/**
 * Fails a job before it stops any task, if another task has its data under another name: through a
 * link, a volume with `o=bind`, or a folder around or inside it. That task would keep running and
 * block the job.
 */
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { serviceOfSlot, STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import { isOutsider } from "@/src/core/data/location/readers.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { dataMounts, dataNames, dataTitle } from "@/src/model/data/task_data.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import { noteFailure, type VolumeWork } from "../../jobs/volume_work.leader.ts";
import type { View } from "@/src/model/view.ts";

/** The data that a job is about to work on. */
interface JobData {
  readonly nodeId: string;
  readonly names: readonly string[];
  /** The stack whose services the job removes anyway. */
  readonly stack?: string;
  /** The folders inside the data that the job leaves as they are. */
  readonly spared?: readonly string[];
}

/** @throws FleetError conflict if a running task writes to the data under another name */
export async function refuseOtherNames(
  work: VolumeWork,
  data: JobData,
  signal: AbortSignal,
): Promise<void> {
  const { store } = work.options;
  const writerIds = await askForWriters(work, data, signal);
  const blocker = writerIds.flatMap((id) => store.get("task", id) ?? [])
    .find((task) => wouldBlock(store, task, data));
  if (!blocker) return;
  const slot = slotName(blocker);
  const titles = data.names.map(dataTitle).join(" or ");
  const command = `fleet stop ${shellWord(serviceOfSlot(slot))}`;
  throw new FleetError(
    "conflict",
    `${slot} uses ${titles} under another name, and would keep running: stop it first with ${command}`,
  );
}

/** The ids of the tasks that can write to the data. Empty if the node does not answer. */
async function askForWriters(
  work: VolumeWork,
  { nodeId, names }: JobData,
  signal: AbortSignal,
): Promise<readonly string[]> {
  try {
    return await callNode(work.options, nodeId, DATA_CALLS["data-tasks"], { names }, { signal });
  } catch (error) {
    signal.throwIfAborted();
    // The job itself tries again, and never touches data that is in use.
    noteFailure(work.options, "a node did not name the users of its data", error);
    return [];
  }
}

/** Whether a task that writes to the data would still run after the job has stopped its tasks. */
function wouldBlock(view: View, task: Task, data: JobData): boolean {
  if (task.DesiredState !== "running") return false;
  const taskStack = task.ServiceAnnotations?.Labels?.[STACK_LABEL];
  if (data.stack !== undefined && taskStack === data.stack) return false;
  const isStoppedByJob = dataNames(task).some((name) => data.names.includes(name));
  if (isStoppedByJob) return false;
  return !writesOnlyToSpared(view, task, data) && !mayKeepRunning(view, task, data);
}

/** Whether the task reaches the data only inside the folders that the job leaves as they are. */
function writesOnlyToSpared(
  view: View,
  task: Task,
  { nodeId, names, spared = [] }: JobData,
): boolean {
  const isIn = (inner: string, outer: string) => liesIn(view, inner, outer, nodeId);
  const reaching = dataMounts(task).filter(({ writes }) => writes).map(({ name }) => name)
    .filter((path) => names.some((name) => isIn(path, name) || isIn(name, path)));
  return reaching.length > 0 && reaching.every((path) => spared.some((top) => isIn(path, top)));
}

/**
 * A task of another app may keep running if it only mounts a folder around the data, as a file
 * manager does. The node itself refuses the job while such a task writes to a file of the data.
 */
function mayKeepRunning(view: View, task: Task, data: JobData): boolean {
  return writesOnlyAround(view, task, data) && isOfOtherApp(view, task, data);
}

/** Whether the task has a writable mount around some of the data, and none inside any of it. */
function writesOnlyAround(view: View, task: Task, { nodeId, names }: JobData): boolean {
  const written = dataMounts(task).filter(({ writes }) => writes).map(({ name }) => name);
  // `liesIn(view, inner, outer, nodeId)` compares two folders with their links resolved.
  const writesAround = (name: string) => written.some((path) => liesIn(view, name, path, nodeId));
  const writesInside = (name: string) => written.some((path) => liesIn(view, path, name, nodeId));
  return names.some(writesAround) && !names.some(writesInside);
}

/** Whether all of the data belongs to other stacks than the task's. */
function isOfOtherApp(view: View, task: Task, { names, stack }: JobData): boolean {
  // In a stack's job, `wouldBlock` has already left out the stack's own tasks.
  if (stack !== undefined) return true;
  return names.every((name) => isOutsider(view, task, name));
}
