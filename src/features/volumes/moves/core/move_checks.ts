/** The checks that refuse the move of a volume or folder to another node. */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { replicasOf } from "@/src/model/services/service.ts";
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import {
  dataMounts,
  dataNames,
  dataTitle,
  isInside,
  overlaps,
} from "@/src/model/data/task_data.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import { isListedAsShared } from "@/src/model/data/shared_data.ts";
import type { View } from "@/src/model/view.ts";
import { runsAtMostOnce } from "@/src/model/tasks/task_endings.ts";
import { placeOfSlot, placeOn, slotsWithDataOn, twinsOf } from "@/src/core/data/location/places.ts";
import { fitOfTasks, misfitText } from "@/src/core/scheduler/fit.ts";
import { tasksOn, usersOn } from "@/src/core/data/location/node_tasks.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { dataOf, nextTaskOf, serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { find } from "@/src/core/control/lookup.ts";
import { findVolume, runningUsers, tyingUsers } from "../../inventory/core/volume_records.ts";
import { isOutsideReader, readsEverywhere } from "@/src/core/data/location/readers.ts";
import { liesIn, linkedOut } from "@/src/core/data/location/real_paths.ts";
import { foldersReadInPart, folderTies } from "@/src/core/data/location/project_folders.ts";
import { isAllowedOn } from "@/src/core/scheduler/project_home.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import { checkIdle, reservedMove } from "@/src/core/data/jobs/reservation.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import {
  droppedFolders,
  droppedText,
  isSharedFolder,
  labelsOf,
} from "@/src/core/data/location/current_data.ts";
import { checkTakesWork } from "@/src/model/nodes/working_nodes.ts";

/**
 * Returns the node, after checking that it can send or receive a volume.
 * @throws FleetError not-found, unavailable
 */
export function checkedNode(view: View, id: string): Node {
  const node = find(view, "node", id);
  checkTakesWork(node, "moves of data");
  const problem = node.Description?.Volumes?.Problem;
  if (problem === undefined) return node;
  throw new FleetError("unavailable", withCause(`${nodeName(node)} cannot move volumes`, problem));
}

/** Throws unless the node `from` can give the data up, along with all names that are `moving`. */
export function checkSource(
  view: View,
  name: string,
  from: string,
  moving: readonly string[],
): void {
  const volume = view.get("volume", name)!;
  const place = placeOn(volume, from)!;
  const title = dataTitle(name);
  checkNoSlotsOnFormerNode(view, volume, place, { title, from });
  // The data is missing, or a failover has yet to put its copy in place.
  if (place.GoneAt || place.Adopting) {
    throw new FleetError(
      "conflict",
      `${title} is not on ${nameOfNode(view, from)} now: see fleet volume ls`,
    );
  }
  checkNoOverlap(view, name, from, moving);
}

/**
 * Throws if a folder of a running move is no app's data any more, because the move would empty it.
 * A dropped folder moves only if a person has named it, as before a rollback.
 */
export function checkStillData(
  view: View,
  { names, from }: { readonly names: readonly string[]; readonly from: string },
  named: string | undefined,
): void {
  const isNamed = (name: string): boolean => name === named && !isSharedFolder(view, name);
  const dropped = droppedFolders(view, names, from).find((name) => !isNamed(name));
  if (dropped === undefined) return;
  throw new FleetError("conflict", `${droppedText(view, dropped)}, so it stays where it is`);
}

/**
 * A machine that has joined again has two places with the same data, called twins. The slots of the
 * old node would stay with that node, and never find their data again.
 */
function checkNoSlotsOnFormerNode(
  view: View,
  volume: Volume,
  place: VolumePlace,
  { title, from }: { title: string; from: string },
): void {
  const twin = twinsOf(volume, place).find(({ NodeID }) =>
    NodeID !== from && view.get("node", NodeID)?.Status.State === "down" &&
    slotsWithDataOn(volume, NodeID).length > 0
  );
  if (twin) {
    throw new FleetError(
      "conflict",
      `${title} still belongs to the node that this machine was before it joined again: first run fleet node rm --force ${twin.NodeID}`,
    );
  }
}

/** Throws if a task uses a folder inside or around the data, and that folder is not `moving`. */
function checkNoOverlap(view: View, name: string, from: string, moving: readonly string[]): void {
  for (const task of view.tasksOfNode(from)) {
    // `checkNoReaderLeft` decides about a task of another stack that only reads the data.
    if (isTerminal(task.Status.State) || isOutsideReader(view, task, name)) continue;
    // A link would arrive without its target, so the paths of links count here too.
    const overlapping = [...dataNames(task), ...linkedOut(view, task.Spec, from)]
      .filter((other) => !moving.includes(other) && overlaps(other, name))
      .filter((other) => !isPartThatFollows(view, task, other, name))
      .find((other) => !isProvidedAround(view, task, other, name));
    if (overlapping === undefined) continue;
    throw new FleetError("conflict", overlapText(task, name, overlapping));
  }
}

/** Whether the task only reads this part of its app's folder `whole`, and so moves with that. */
function isPartThatFollows(view: View, task: Task, part: string, whole: string): boolean {
  const writes = dataMounts(task).some((mount) => mount.name === part && mount.writes);
  return !writes && liesIn(view, part, whole, task.NodeID!) &&
    foldersReadInPart(view, task).includes(whole);
}

/** Throws if a task that reads a part of its app's `moving` folders could not follow them. */
export function checkPartReadersFollow(
  view: View,
  moving: readonly string[],
  { from, to }: { readonly from: string; readonly to: Node },
): void {
  const stays = (path: string): boolean => !moving.some((name) => liesIn(view, path, name, from));
  for (const task of tasksOn(view, from)) {
    const whole = foldersReadInPart(view, task).find((name) => moving.includes(name));
    const service = view.get("service", task.ServiceID ?? "");
    if (whole === undefined || !service) continue;
    const reader = `${service.Spec.Name} reads a part of ${whole}`;
    if (!isAllowedOn(service, to)) {
      throw new FleetError("conflict", `${reader}: let its constraints allow ${nodeName(to)}`);
    }
    const tie = folderTies(view, task).find(({ name }) => stays(name));
    if (!tie) continue;
    throw new FleetError(
      "conflict",
      `${reader}, and needs ${tie.name} on ${
        nameOfNode(view, tie.nodeId)
      }: make that mount writable, so that it moves too`,
    );
  }
}

/** Whether the task mounts its data `name` in a read-only folder that all nodes have, by a label. */
function isProvidedAround(view: View, task: Task, outer: string, name: string): boolean {
  if (!isInside(name, outer) || !dataNames(task).includes(name)) return false;
  return dataMounts(task).some((mount) =>
    mount.name === outer && !mount.writes && isListedAsShared(labelsOf(view, task), mount)
  );
}

/** Says why the folder `name` cannot move without the task's folder `other`, and what helps. */
function overlapText(task: Task, name: string, other: string): string {
  const user = slotName(task);
  const [outer, inner] = isInside(name, other) ? [other, name] : [name, other];
  const readsOuter = dataMounts(task).some((mount) => mount.name === outer && !mount.writes);
  if (readsOuter && dataNames(task).includes(inner)) {
    const service = serviceOfSlot(user);
    return `${service} mounts ${outer} read-only around ${inner}, and those files would stay behind: make that mount writable, so that all of it moves`;
  }
  const title = dataTitle(name);
  return `${title} overlaps ${other}, which ${user} uses: give both services the same folder`;
}

/**
 * Throws unless the volume can move to the node `to`. `isChosen` is true if the user has explicitly
 * chosen which node's data to keep. The move may then set aside data that the target node already
 * has for this volume.
 */
export function checkMove(
  view: View,
  name: string,
  { from, to, isChosen }: { from: string; to: Node; isChosen: boolean },
): void {
  const title = dataTitle(name);
  if (reservedMove(findVolume(view, name))) {
    throw new FleetError("conflict", `${title}, which the same tasks use, is being moved`);
  }
  checkIdle(findVolume(view, name));
  checkTasksCanFollow(view, name, from);
  const owner = isChosen ? undefined : ownerOn(view, name, to.ID);
  if (owner !== undefined) {
    const target = nodeName(to);
    throw new FleetError(
      "conflict",
      `${owner} uses other data of ${title} on ${target}: stop it, or name the data to keep with --from`,
    );
  }
  const sibling = siblingOn(view, name, from, to.ID);
  if (sibling !== undefined) {
    const target = nameOfNode(view, to.ID);
    throw new FleetError(
      "conflict",
      `${target} has the data of ${sibling}, and two replicas would write to ${title}: choose another node`,
    );
  }
  const fit = fitOfTasks(view, usersOn(view, [name], from), to);
  if (!fit.fits) throw new FleetError("conflict", misfitText(fit));
}

/** Throws if a running task that uses the data could not be started again on another node. */
function checkTasksCanFollow(view: View, name: string, from: string): void {
  const title = dataTitle(name);
  const tasks = runningUsers(view, from).get(name) ?? [];
  // A global service that only reads another stack's folder has a task on the target already.
  const globalTask = tasks.find((task) =>
    task.Slot === undefined && !readsEverywhere(view, task, name)
  );
  if (globalTask) {
    throw new FleetError(
      "conflict",
      `${title} is used by ${slotName(globalTask)}, which runs on every node and cannot follow`,
    );
  }
  const singleRun = tasks.find(({ Spec, ServiceID = "" }) =>
    runsAtMostOnce(view.get("service", ServiceID)?.Spec ?? { TaskTemplate: Spec })
  );
  if (!singleRun) return;
  const service = singleRun.ServiceAnnotations;
  const user = isOneOff(service) ? service!.Name : slotName(singleRun);
  throw new FleetError(
    "conflict",
    `${user} uses ${title} and may not start a second time: wait until it has ended`,
  );
}

/** A replica on the node `to` that would share the moved data with another replica. */
function siblingOn(view: View, name: string, from: string, to: string): string | undefined {
  const volume = findVolume(view, name);
  const moving = (placeOn(volume, from)?.Users ?? []).map(({ Slot }) => Slot);
  return slotsWithDataOn(volume, to).find((slot) => {
    const task = nextTaskOf(view, slot);
    if (!task || moving.includes(slot)) return false;
    const isWantedReplica = task.Slot! <= replicasOf(view.get("service", task.ServiceID!)!.Spec);
    if (!isWantedReplica) return false;
    // `isCommon` marks data that all replicas share on purpose.
    const hasOwnData = dataOf(view, task).some((data) => data.name === name && !data.isCommon);
    return hasOwnData && moving.some((other) => serviceOfSlot(other) === serviceOfSlot(slot));
  });
}

/** The slot that uses a volume's data on a node, or will use it when its next task starts. */
function ownerOn(view: View, name: string, nodeId: string): string | undefined {
  const volume = findVolume(view, name);
  const [task] = tyingUsers(view, volume, nodeId);
  if (task) return slotName(task);
  const wantedTasks = [...view.all("task")].filter(({ DesiredState, Status }) =>
    ["ready", "running"].includes(DesiredState) && !isTerminal(Status.State)
  );
  const wantedSlots = new Set(wantedTasks.map(slotName));
  const users = volume.Places.find((place) => place.NodeID === nodeId)?.Users ?? [];
  const owner = users.find(({ Slot }) =>
    wantedSlots.has(Slot) && placeOfSlot(volume, Slot)?.NodeID === nodeId
  );
  return owner?.Slot;
}
