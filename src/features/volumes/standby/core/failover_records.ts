/**
 * The control methods that record the beginning and the end of a failover. Between the two, the
 * data's new place is marked `Adopting`.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { Lapse } from "@/src/model/data/lease.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import {
  type CopiedSet,
  copiedSetOf,
  copiesOn,
  hasOtherData,
} from "@/src/core/data/failover/copied_sets.ts";
import { placeOn, slotsWithDataOn, timeOfUse } from "@/src/core/data/location/places.ts";
import { checkTakesWork } from "@/src/model/nodes/working_nodes.ts";
import type { View } from "@/src/model/view.ts";
import { hasLeft, hasStopped } from "@/src/core/data/failover/stopped_writers.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { lossToKeep } from "@/src/core/data/failover/emptied_copies.ts";
import { busyVolume, isLostForGood } from "@/src/core/data/failover/failovers.ts";
import { type Handover, withoutHandovers } from "@/src/core/data/failover/handovers.ts";
import { hasEveryWrite, stopAfterCopy } from "@/src/core/data/failover/last_copies.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { saveVolume, withoutPlace } from "@/src/core/control/volume_places.ts";
import {
  backupsFollow,
  findVolume,
  runningUsers,
  storedSentence,
} from "../../inventory/core/volume_records.ts";
import { checkIdle } from "@/src/core/data/jobs/reservation.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { droppedFolders, droppedText } from "@/src/core/data/location/current_data.ts";
import { addFailover, dropEndedFailovers } from "./failover_job.ts";
import { findJob } from "@/src/model/job.ts";
import { putJob } from "@/src/core/control/jobs.ts";

/**
 * Assigns the copies on the node `nodeId` to the tasks whose data is lost, for all their volumes at
 * once. The tasks wait until the node has put the copies in place. The original data is not
 * deleted.
 * @throws FleetError not-found, or conflict if the lost node is back or has stopped on purpose
 */
export function beginFailover(
  context: ControlContext,
  { name, nodeId, isDue = false, lapse }: ControlArgs<"volume.take-over">,
): null {
  const { tx, nowMs } = context;
  const { set, copyTimes } = findCompleteCopy(tx, name, nodeId);
  const request = { name, set, nodeId, isAutomatic: isDue, lapse };
  checkFailover(tx, request, nowMs);
  const loss = { ...lossMarks(tx, request), ...downMark(tx, set.from) };
  const copy = { names: set.names, at: copyTimes.toSorted().at(-1)! };
  for (const feature of controlFeatures(tx)) feature.beforeFailover?.(context, copy);
  const To = nameOfNode(tx, nodeId);
  const handover = loss.HasEveryWrite && newHandover(tx, request, nowMs);
  for (const [index, volumeName] of set.names.entries()) {
    const volume = findVolume(tx, volumeName);
    // Users are warned that the writes between the copy's time `At` and `LostAt` are missing.
    const FromCopy = { At: copyTimes[index]!, To, LostAt: timeText(nowMs), ...loss };
    const place = placeForCopy(volume, { from: set.from, to: nodeId, nowMs }, FromCopy);
    const marked = handover ? withHandover(volume, set.from, handover) : withoutHandovers(volume);
    tx.update("volume", withPlace(marked, place));
  }
  addFailover(tx, nodeId, set.names);
  return null;
}

/** Undefined if the data's node is ready: its app has then left for a fault, or by a command. */
function newHandover(
  view: ControlContext["tx"],
  { set, nodeId }: FailoverRequest,
  nowMs: number,
): Handover | undefined {
  if (isReady(view, set.from)) return undefined;
  const times = set.names.map((name) => timeOfUse(findVolume(view, name), nowMs));
  return { To: nodeId, At: times.sort().at(-1)! };
}

function withHandover(volume: Volume, nodeId: string, HandedOver: Handover): Volume {
  const place = placeOn(volume, nodeId);
  return place ? withPlace(volume, { ...place, HandedOver }) : volume;
}

interface FailoverRequest {
  /** The volume or folder that the request names. All of its `set` fails over. */
  readonly name: string;
  readonly set: CopiedSet;
  /** The node with the copies. */
  readonly nodeId: string;
  /** False if a person asks for the failover. */
  readonly isAutomatic: boolean;
  /** The proof that the lost node's lease, its right to write, has run out, if there is one. */
  readonly lapse: Lapse | undefined;
}

/** Checks the conditions again, because the store may have changed since the decision. */
function checkFailover(view: View, request: FailoverRequest, nowMs: number): void {
  const { set, name, nodeId, isAutomatic, lapse } = request;
  // Otherwise the app would wait for that node, even once its own node is back.
  const node = view.get("node", nodeId);
  if (node) checkTakesWork(node, "a failover");
  const [dropped] = droppedFolders(view, set.names, set.from);
  if (dropped !== undefined) {
    throw new FleetError("conflict", `${droppedText(view, dropped)}, so no copy replaces it`);
  }
  // An automatic failover needs proof of the loss. A person's failover is refused only if tasks
  // run with the original data, and none of that data is missing.
  const isSourceBack = isAutomatic
    ? !isLostForGood(view, set, nowMs, lapse)
    : isInUse(view, set) && isWhole(view, set);
  if (isSourceBack) {
    throw new FleetError(
      "conflict",
      `${nameOfNode(view, set.from)} is back, and its tasks use the data`,
    );
  }
  if (isAutomatic && stopAfterCopy(view, set, nodeId)) {
    throw new FleetError(
      "conflict",
      `the copy of ${name} on ${nameOfNode(view, nodeId)} is older than a planned stop`,
    );
  }
  const busy = busyVolume(view, set);
  if (busy) checkIdle(busy);
}

/**
 * What users are told about the loss: the copy has every write, or the lost node may even go on
 * writing (`MayRunOn`). Without a mark, only the writes up to now are missing.
 */
function lossMarks(
  view: View,
  request: FailoverRequest,
): { HasEveryWrite?: true; MayRunOn?: string } {
  const { set, nodeId } = request;
  if (isInUse(view, set)) return { MayRunOn: set.from };
  if (hasEveryWrite(view, set, nodeId)) return { HasEveryWrite: true };
  // The node is unknown if only copies are on record.
  const isNodeKnown = set.from !== "";
  const mayStillWrite = isNodeKnown && !isReady(view, set.from) && !isProvenStopped(view, request);
  return mayStillWrite ? { MayRunOn: set.from } : {};
}

function downMark(view: View, nodeId: string): { DownAt?: string } {
  const node = view.get("node", nodeId);
  const DownAt = node?.Status.State === "down" ? node.DownSince : undefined;
  return DownAt ? { DownAt } : {};
}

/** Whether the lease has run out. For an automatic failover, a node that has left counts too. */
function isProvenStopped(view: View, { set, isAutomatic, lapse }: FailoverRequest): boolean {
  return hasStopped(view, set, lapse) || (isAutomatic && hasLeft(view.get("node", set.from)));
}

/**
 * Ends a failover. With a `problem`, the node has no copy after all, and the tasks wait for their
 * original data again.
 */
export function endFailover(
  { tx }: ControlContext,
  { nodeId, names, problem }: ControlArgs<"volume.taken-over">,
): null {
  for (const name of names) {
    const volume = tx.get("volume", name);
    const adopting = placeOn(volume, nodeId);
    if (!volume || !adopting?.Adopting) continue;
    const { Adopting: _, ...place } = adopting;
    const from = volume.Copies?.find(({ NodeID }) => NodeID === nodeId)?.From ?? "";
    const otherCopies = (volume.Copies ?? []).filter(({ NodeID }) => NodeID !== nodeId);
    if (problem !== undefined) {
      const CopyProblem = storedSentence(problem);
      saveVolume(tx, { ...withoutPlace(volume, nodeId), Copies: otherCopies, CopyProblem });
      continue;
    }
    // The copies on other nodes now count as copies of the new data.
    const Copies = otherCopies.map((copy) => copy.From === from ? { ...copy, From: nodeId } : copy);
    // Scheduled backups of the lost node's data continue on the new node.
    const next = withPlace({ ...volume, ...backupsFollow(volume, from, nodeId), Copies }, place);
    const isOriginalGone = !!placeOn(next, from)?.GoneAt;
    saveVolume(tx, isOriginalGone ? withoutPlace(next, from) : next);
  }
  dropEndedFailovers(tx, nodeId);
  return null;
}

export function noteFailoverProblem(
  { tx }: ControlContext,
  { id, problem }: ControlArgs<"volume.take-over-stuck">,
): null {
  const job = findJob(tx, id, ["failover"]);
  if (job) putJob(tx, { ...job, Problem: storedSentence(problem) });
  return null;
}

/**
 * The data that fails over together with `name`, and the times of its copies on the node.
 * @throws FleetError not-found if a copy is missing, or if other tasks have their data there
 */
function findCompleteCopy(
  view: ControlContext["tx"],
  name: string,
  nodeId: string,
): { set: CopiedSet; copyTimes: string[] } {
  const from = findVolume(view, name).Copies?.find(({ NodeID }) => NodeID === nodeId)?.From;
  const set = from === undefined ? undefined : copiedSetOf(view, name, from);
  const copies = set && copiesOn(view, set, nodeId);
  if (!set || !copies || copies.includes(undefined) || hasOtherData(view, set, nodeId)) {
    throw new FleetError(
      "not-found",
      `${nameOfNode(view, nodeId)} has no copy of ${name} that its tasks can use`,
    );
  }
  return { set, copyTimes: copies.map((copy) => copy!.At) };
}

/** Whether tasks are known to run with some of the original data. */
function isInUse(view: View, { names, from }: CopiedSet): boolean {
  if (!isReady(view, from)) return false;
  const running = runningUsers(view, from);
  return names.some((name) => running.has(name));
}

/** Whether none of the original data was reported as missing. */
const isWhole = (view: View, { names, from }: CopiedSet): boolean =>
  !names.some((name) => placeOn(view.get("volume", name), from)?.GoneAt);

/**
 * The place on the copy's node. It inherits the slots that used the lost data last, and is marked
 * `Adopting` until the node has put the copy in place.
 */
function placeForCopy(
  volume: Volume,
  { from, to, nowMs }: { readonly from: string; readonly to: string; readonly nowMs: number },
  FromCopy: NonNullable<VolumePlace["FromCopy"]>,
): VolumePlace {
  // This time is later than all earlier uses, because a slot's tasks go where it was used last.
  const At = timeOfUse(volume, nowMs);
  const lost = placeOn(volume, from);
  const slots = slotsWithDataOn(volume, from);
  const Users = (lost?.Users ?? [])
    .filter(({ Slot }) => slots.includes(Slot))
    .map((user) => ({ ...user, At }));
  const Lost = lossToKeep(volume, from, to);
  const place = { NodeID: to, UsedAt: At, Users, FromCopy, Adopting: true, ...Lost };
  // `Saved` says that the newest backup is an earlier state of this data. That holds for its copy.
  return lost?.Saved ? { ...place, Saved: true } : place;
}
