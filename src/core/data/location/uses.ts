/**
 * Records in a volume's record that a task uses the data on its node. A `Shared` place is on
 * network storage, and so ties no slot to its node.
 */
import { followsCompose } from "../../../model/stacks/compose_labels.ts";
import { isOfOtherProject, plainVolumes } from "../../../model/data/plain_volumes.ts";
import { replicasOf, type Service } from "../../../model/services/service.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import type { Volume, VolumePlace, VolumeUser } from "../../../model/data/volume.ts";
import { isLeft, placeOfSlot, placeOn, timeOfUse } from "./places.ts";
import { whyRuledOut } from "./ruled_out.ts";
import { STACK_LABEL, type TaskData } from "./task_data.ts";
import { isOneOff } from "../../../model/services/one_off.ts";
import { formerFolder } from "./former_folder.ts";
import { namesByFleet } from "../../../model/data/replica_volumes.ts";
import { declaresVolume } from "../../../model/data/declared_volumes.ts";

/** Slots with a higher number are not recorded, so that a volume's record stays small. */
export const MAX_RECORDED_SLOT = 500;
/** The maximum number of slots recorded as users of a volume on one node. */
const MAX_USERS = 2 * MAX_RECORDED_SLOT;

/** A task that starts on its node with one of its volumes or folders. */
interface Use {
  readonly task: Task;
  readonly data: TaskData;
  readonly nowMs: number;
}

/**
 * Makes the data on the task's node the place of its slot. Returns `volume` itself if nothing
 * changes. If the slot leaves other data behind, `NewerOn` names the node with that data.
 */
export function withUse(view: View, volume: Volume, use: Use): Volume {
  const { task } = use;
  const nodeId = task.NodeID!;
  const lastUsed = placeOfSlot(volume, slotName(task));
  const place = placeForUse(volume, nodeId);
  if (!mustRecord(task, volume, place)) return volume;
  if (!lastUsed) return withNewPlace(view, volume, place, use);
  // The container of `fleet compose run` can give a slot its first place, but never changes it.
  if (isOneOff(task.ServiceAnnotations)) return volume;
  if (lastUsed.NodeID !== nodeId) return withNewPlace(view, volume, place, use);
  return withRepeatedUse(view, volume, lastUsed, task);
}

/** The slot has its data at `place` already. Only the facts about its service can be outdated. */
function withRepeatedUse(view: View, volume: Volume, place: VolumePlace, task: Task): Volume {
  const service = view.get("service", task.ServiceID ?? "");
  if (!service) return volume;
  const user = place.Users!.find(({ Slot }) => Slot === slotName(task))!;
  const { Lasting: _lasting, Owns: _owns, Unnamed: _unnamed, Dropped: _dropped, ...unmarked } =
    user;
  const current = { ...unmarked, ...marksOf(view, task, volume.ID) };
  const Users = place.Users!.map((other) => other === user ? current : other);
  const marked = hasSameMarks(user, current) ? volume : withPlace(volume, { ...place, Users });
  return withUseByService(marked, place.NodeID, service);
}

/**
 * The place on the node, or a new one, as a use stores it: without `Dismissed`. That mark is a
 * person's decision to give up the data, and a use takes the decision back.
 */
function placeForUse(volume: Volume, nodeId: string): VolumePlace {
  const { Dismissed: _, ...place } = placeOn(volume, nodeId) ?? { NodeID: nodeId } as VolumePlace;
  return place;
}

/**
 * A service that was removed and created again must count as a user too. So its first task raises
 * the place's `UsedAt` to the time at which the service was created.
 */
function withUseByService(volume: Volume, nodeId: string, service: Service): Volume {
  const place = placeForUse(volume, nodeId);
  const isFirstUse = (place.UsedAt ?? "") < service.CreatedAt;
  return isFirstUse ? withPlace(volume, { ...place, UsedAt: service.CreatedAt }) : volume;
}

/** Whether the task's use of `place` is recorded at all. */
function mustRecord(task: Task, volume: Volume, place: VolumePlace): boolean {
  if (place.Shared || (task.Slot ?? 0) > MAX_RECORDED_SLOT) return false;
  // If such a task were a user, its stack's backups would include the other project's data.
  return !isRefusedAsForeign(task, volume, place);
}

/**
 * Whether the node will refuse the task, because a person without access to the hosts has given it
 * a volume that belongs to another Compose project. `plainVolumes` lists what such people added.
 */
function isRefusedAsForeign(task: Task, volume: Volume, place: VolumePlace): boolean {
  const labels = task.ServiceAnnotations?.Labels;
  return isOfOtherProject(place, labels?.[STACK_LABEL]) && plainVolumes(labels).includes(volume.ID);
}

/** What a use says about the task's service, so that it is known after the service is gone. */
function marksOf(
  view: View,
  task: Task,
  name: string,
): Pick<VolumeUser, "Stack" | "Lasting" | "Owns" | "Unnamed"> {
  const service = view.get("service", task.ServiceID ?? "");
  const stack = task.ServiceAnnotations?.Labels?.[STACK_LABEL];
  return {
    ...(stack && { Stack: stack }),
    ...(followsCompose(service?.Spec.Labels) && { Lasting: true }),
    ...(declaresVolume(task.Spec, stack, name) && { Owns: true }),
    ...(namesByFleet(task.Spec).includes(name) && { Unnamed: true }),
  };
}

const hasSameMarks = (a: VolumeUser, b: VolumeUser): boolean =>
  a.Stack === b.Stack && a.Lasting === b.Lasting && a.Owns === b.Owns && a.Unnamed === b.Unnamed &&
  a.Dropped === b.Dropped;

/** Records the slot's first use of `place`, or its return to it from another node. */
function withNewPlace(view: View, volume: Volume, place: VolumePlace, use: Use): Volume {
  const { task, data, nowMs } = use;
  const oldPlace = placeOfSlot(volume, slotName(task));
  const user = newUser(view, task, volume.ID, timeOfUse(volume, nowMs));
  const otherUsers = (place.Users ?? []).filter(({ Slot }) => Slot !== user.Slot);
  const Users = [...otherUsers, user].slice(-MAX_USERS);
  // A folder whose node the task merely prefers does not "count", and deserves no warning.
  // Nor does a folder that has come here as a part of the folder around it.
  const hasComeAlong = formerFolder(view, task, volume.ID)?.place.NodeID === place.NodeID;
  const warnings = data.counts && !hasComeAlong ? warningMarks(volume, place, oldPlace) : {};
  return withPlace(volume, { ...place, UsedAt: user.At, Users, ...warnings });
}

/**
 * The marks that warn a person of a start with the wrong data. `Revived` says that the files were
 * outdated, and `NewerOn` names the node with the data that the slot should have used.
 */
function warningMarks(
  volume: Volume,
  place: VolumePlace,
  oldPlace: VolumePlace | undefined,
): Pick<VolumePlace, "Revived" | "NewerOn"> {
  if (!oldPlace) return hasOutdatedFiles(volume, place) ? { Revived: true } : {};
  // Data on network storage is not left behind.
  if (oldPlace.Shared) return {};
  // An old place with `NewerOn` was itself only a substitute for that node.
  const NewerOn = oldPlace.NewerOn ?? oldPlace.NodeID;
  return NewerOn === place.NodeID ? {} : { NewerOn };
}

/** Whether the place has files that a person gave up, or whose slots all have other data now. */
function hasOutdatedFiles(volume: Volume, place: VolumePlace): boolean {
  return !!place.Filled && isLeft(volume, place.NodeID);
}

/**
 * The record of the slot's use. It notes the number of `Replicas`, and whether there were too few
 * nodes for them (`Crowded`), because both later decide if replicas may share this data. A one-off
 * container has a service of its own, which remembers the replicas of the service that it runs for.
 */
function newUser(view: View, task: Task, name: string, At: string): VolumeUser {
  const service = view.get("service", task.ServiceID ?? "");
  const Replicas = service && (service.OneOff?.Replicas ?? replicasOf(service.Spec));
  return {
    Slot: slotName(task),
    At,
    ...marksOf(view, task, name),
    ...(Replicas === undefined ? {} : { Replicas }),
    ...(Replicas !== undefined && isCrowded(view, task, Replicas) ? { Crowded: true } : {}),
  };
}

/** Whether fewer than `replicas` active nodes meet the task's constraints. Lost nodes count. */
function isCrowded(view: View, task: Task, replicas: number): boolean {
  let nodes = 0;
  for (const node of view.all("node")) {
    if (nodes >= replicas) break;
    const isActive = (node.Spec.Availability ?? "active") === "active";
    if (isActive && !whyRuledOut(view, task, node)) nodes++;
  }
  return replicas > Math.max(1, nodes);
}

/** Adds the place to the volume, or replaces the volume's place on the same node. */
export function withPlace(volume: Volume, place: VolumePlace): Volume {
  const Places = placeOn(volume, place.NodeID)
    ? volume.Places.map((old) => old.NodeID === place.NodeID ? place : old)
    : [...volume.Places, place];
  return { ...volume, Places };
}
