/**
 * The rule for a set that has lost a part on a ready node: it fails over as a whole, because only the
 * copy has all parts from one moment. No further copy can be made, so the rest must take no writes.
 */
import { dataNames } from "../../../model/data/task_data.ts";
import type { Volume } from "../../../model/data/volume.ts";
import { timeMs } from "../../../model/meta.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { usersOn } from "../location/node_tasks.ts";
import { hasCopyOf, placeOfSlot, placeOn } from "../location/places.ts";
import { isReady } from "../location/reach.ts";
import { neededNames } from "../location/task_data.ts";
import { type CopiedSet, copiedSetOf } from "./copied_sets.ts";
import { hasEveryWrite } from "./last_copies.ts";

/** A copy that replaces intact data can be this much older than its interval, for a slow boot. */
const LATE_COPY_MS = 15 * 60_000;

/** The part of the set whose loss calls for a failover; undefined if a person must judge. */
export function lostPartOf(view: View, set: CopiedSet): string | undefined {
  const { names, from, plan } = set;
  if (plan.TakeOverMs === 0 || !isReady(view, from)) return undefined;
  const volumes = names.map((name) => view.get("volume", name)!);
  if (volumes.some((volume) => hasOtherFiles(volume, from))) return undefined;
  const vanished = volumes.filter((volume) => hasVanished(volume, from)).map(({ ID }) => ID);
  if (vanished.length === names.length) return vanished[0];
  // A cache begins anew, and is no reason to give up the newest writes of the rest.
  const isNeeded = (name: string) =>
    usersOn(view, [name], from).some((task) => neededNames(view, task).includes(name));
  // No failover comes while a program still has the lost part, whose deleted files it may hold open.
  const isInUse = (name: string) =>
    usersOn(view, [name], from).some(({ Status, DesiredState }) =>
      Status.State === "running" && DesiredState === "running"
    );
  if (vanished.some(isInUse)) return undefined;
  return vanished.find((name) => isNeeded(name) && !isLostWhileStopped(view, set, name));
}

/**
 * Whether the part's services were stopped or had finished, while the rest has newer writes than any
 * copy. Such a volume is usually deleted on purpose, or pruned.
 */
function isLostWhileStopped(view: View, set: CopiedSet, name: string): boolean {
  const volume = view.get("volume", name)!;
  return placeOn(volume, set.from)?.Stop?.Cause === "tasks" &&
    !volume.Copies?.some(({ NodeID }) => hasEveryWrite(view, set, NodeID));
}

/**
 * Whether the copy is so old that only a person may give up the newer writes of the intact parts, as
 * after copies have failed for a day.
 */
export function isTooOldForRest(
  view: View,
  set: CopiedSet,
  copy: { readonly nodeId: string; readonly at: string },
  nowMs: number,
): boolean {
  const isIntact = (name: string) => !placeOn(view.get("volume", name), set.from)?.GoneAt;
  if (!isReady(view, set.from) || !set.names.some(isIntact)) return false;
  const isRecent = nowMs - timeMs(copy.at) <= set.plan.EveryMs + LATE_COPY_MS;
  return !isRecent && !hasEveryWrite(view, set, copy.nodeId);
}

/** A person may have put other data there on purpose. */
function hasOtherFiles(volume: Volume, nodeId: string): boolean {
  const { Other = false, DiskFailed = false } = placeOn(volume, nodeId) ?? {};
  return Other && !DiskFailed;
}

function hasVanished(volume: Volume, nodeId: string): boolean {
  const place = placeOn(volume, nodeId);
  if (!place?.GoneAt) return false;
  // A missing folder may be on a disk that is not mounted yet.
  return place.DiskFailed === true || !volume.ID.startsWith("/");
}

/** The lost part for which a task must keep off its data, although the task does not need that part. */
export function lostPartBeside(view: View, task: Task): string | undefined {
  for (const name of dataNames(task)) {
    const volume = view.get("volume", name);
    const nodeId = task.NodeID ?? placeOfSlot(volume, slotName(task))?.NodeID ?? "";
    if (!volume || !hasCopyOf(volume, nodeId)) continue;
    const gone = goneWithCopy(view, nodeId);
    if (gone.length === 0) continue;
    // The task's own loss has its own rules, and its own advice.
    if (neededNames(view, task).some((needed) => gone.includes(needed))) return undefined;
    const set = copiedSetOf(view, name, nodeId);
    const lost = set && lostPartOf(view, set);
    if (lost && gone.includes(lost) && !dataNames(task).includes(lost)) return lost;
  }
  return undefined;
}

const goneWithCopy = (view: View, nodeId: string): string[] =>
  [...view.all("volume")]
    .filter((volume) => placeOn(volume, nodeId)?.GoneAt && hasCopyOf(volume, nodeId))
    .map(({ ID }) => ID);
