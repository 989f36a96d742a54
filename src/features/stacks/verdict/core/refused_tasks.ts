/**
 * Decides whether another try can help a service whose tasks were refused. A task is "refused" if
 * its node would not even start the program, and the task's `Fault` then says why.
 */
import { timeMs } from "@/src/model/meta.ts";
import { isRollingOut, type Service } from "@/src/model/services/service.ts";
import { type Task, waitOf, wasRefused } from "@/src/model/tasks/task.ts";
import { failedForGood } from "@/src/model/tasks/task_endings.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";
import { isAboutFit } from "../../placement/core/try_placement.ts";

/** If so many nodes refuse a slot without a fault of their own, its spec is at fault. */
const MAX_REFUSALS = 4;

/**
 * The last refused task of a slot, if no further try can succeed. One refusal is not enough,
 * because its cause may be temporary, and another node may accept the task.
 */
export function finalRefusal(slot: readonly Task[]): Task | undefined {
  const hasEverRun = slot.some(({ RunningAt }) => RunningAt);
  if (hasEverRun) return undefined;
  const refused = oldestFirst(slot.filter(wasRefused));
  const isFinal = hasNodeRefusedTwice(refused) || isSpecAtFault(refused) ||
    isNoNodeLeft(refused, slot);
  return isFinal ? refused.at(-1) : undefined;
}

/** The scheduler returns to a node that has refused only if it has no other choice. */
function hasNodeRefusedTwice(refused: readonly Task[]): boolean {
  const nodeIds = new Set(refused.map(({ NodeID }) => NodeID));
  return nodeIds.size < refused.length;
}

function isSpecAtFault(refused: readonly Task[]): boolean {
  // `NodeOnly` marks a cause that says nothing about the spec, such as a taken port or a full disk.
  const blamingSpec = refused.filter(({ Status }) => !Status.Fault?.NodeOnly);
  return blamingSpec.length >= MAX_REFUSALS;
}

/**
 * The scheduler avoids a node that lacks a mounted path, or the image's variant for its processor.
 * If the next task then finds no node, all suitable nodes have been tried.
 */
function isNoNodeLeft(refused: readonly Task[], slot: readonly Task[]): boolean {
  const isNodeAvoided = refused.some(({ Status: { Fault } }) => Fault?.Path || Fault?.Variant);
  return isNodeAvoided && slot.some(isMisfit);
}

const oldestFirst = (tasks: readonly Task[]): Task[] =>
  tasks.toSorted((a, b) => timeMs(a.CreatedAt) - timeMs(b.CreatedAt));

/** Whether the task waits because no node suits it. */
export const isMisfit = (task: Task): boolean => isAboutFit(waitOf(task));

/** A refused task that the restart policy will not replace. A rollout has its own verdict. */
export function refusalWithoutRetry(service: Service, tasks: readonly Task[]): Task | undefined {
  if (isRollingOut(service)) return undefined;
  const failed = failedForGood(service.Spec, tasks);
  return failed && wasRefused(failed) ? failed : undefined;
}

/** Whether a node has refused the service's last start, and no task of it has started since. */
export function isRefused(tasks: readonly Task[]): boolean {
  if (tasks.some(({ Status }) => isUp(Status) || Status.State === "starting")) return false;
  const tried = tasks.filter((task) =>
    task.DesiredState !== "remove" && (task.RunningAt || wasRefused(task))
  );
  const last = oldestFirst(tried).at(-1);
  return last !== undefined && wasRefused(last);
}
