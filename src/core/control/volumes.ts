import { FleetError } from "../../base/errors.ts";
import { printableSentence } from "../../base/printable.ts";
import { slotName } from "../../model/task.ts";
import type { Task } from "../../model/task.ts";
import type { View } from "../../model/view.ts";
import { isVolumeName, localVolumes } from "../../model/volume.ts";
import type { Volume, VolumePlace, VolumeUser } from "../../model/volume.ts";
import { hasCopyOf, homeIn } from "../volumes/home.ts";
import { nameOfNode } from "../volumes/reasons.ts";
import type { ControlContext } from "./context.ts";
import { checkManagersKnow } from "./manager_versions.ts";
import type { ControlArgs } from "./methods.ts";

const STACK_LABEL = "com.docker.stack.namespace";
/** The maximum number of volumes recorded for one node. */
const MAX_PER_NODE = 1_000;
const MAX_VOLUMES = 10_000;
/** The maximum number of slots recorded as users of a volume on one node. */
const MAX_USERS = 50;
const MAX_SENTENCE = 500;

/** Maps each volume name to the running tasks that use the volume on this node. */
export function runningUsers(view: View, nodeId: string): Map<string, Task[]> {
  const users = new Map<string, Task[]>();
  for (const task of view.tasksOfNode(nodeId)) {
    if (task.Status.State !== "running") continue;
    for (const name of localVolumes(task)) users.set(name, [...users.get(name) ?? [], task]);
  }
  return users;
}

/**
 * Records which volumes a node has, and which slots use them. Drops the node's entries for volumes
 * that it no longer has.
 */
export function reportVolumes(
  context: ControlContext,
  { nodeId, volumes }: ControlArgs<"volume.report">,
): null {
  const { tx } = context;
  if (!tx.get("node", nodeId)) return null;
  checkManagersKnow(tx, "volumes");
  const names = new Set(volumes.filter(isVolumeName).slice(0, MAX_PER_NODE));
  const users = runningUsers(tx, nodeId);
  for (const volume of [...tx.all("volume")]) {
    if (!names.has(volume.ID) && volume.Places.some(({ NodeID }) => NodeID === nodeId)) {
      dropPlace(context, volume, nodeId);
    }
  }
  for (const name of names) {
    const volume = tx.get("volume", name);
    if (!volume && tx.count("volume") >= MAX_VOLUMES) continue;
    const before = volume?.Places.find(({ NodeID }) => NodeID === nodeId);
    const place = seen(context, volume, before ?? { NodeID: nodeId }, users.get(name) ?? []);
    if (volume && before && JSON.stringify(before) === JSON.stringify(place)) continue;
    const others = (volume?.Places ?? []).filter(({ NodeID }) => NodeID !== nodeId);
    const Places = [...others, place];
    if (volume) tx.update("volume", { ...volume, Places });
    else tx.create("volume", { ID: name, Places });
  }
  return null;
}

/**
 * Returns `place` (the record of the volume's data on one node) with the slots of `tasks` added as
 * users. If one of these slots had been using data on another node, sets `NewerOn` to the id of the
 * other node.
 */
function seen(
  { tx }: ControlContext,
  volume: Volume | undefined,
  place: VolumePlace,
  tasks: readonly Task[],
): VolumePlace {
  const known = place.Users ?? [];
  const users = tasks.map((task): VolumeUser => {
    const stack = task.ServiceAnnotations?.Labels?.[STACK_LABEL];
    return {
      Slot: slotName(task),
      At: task.RunningAt ?? task.Status.AppliedAt ?? "",
      ...(stack ? { Stack: stack } : {}),
    };
  }).filter(({ Slot, At }) => !known.some((user) => user.Slot === Slot && user.At >= At))
    .sort((a, b) => a.At < b.At ? -1 : 1);
  if (users.length === 0) return place;
  const newer = tasks.flatMap((task) => {
    const home = volume && task.Slot !== undefined ? homeIn(tx, volume, slotName(task)) : undefined;
    return home && home.nodeId !== place.NodeID && home.usedAt !== "" ? [home.nodeId] : [];
  })[0];
  return {
    ...place,
    UsedAt: users.at(-1)!.At,
    Users: [
      ...known.filter(({ Slot }) => !users.some((user) => user.Slot === Slot)),
      ...users,
    ].slice(-MAX_USERS),
    ...(newer === undefined ? {} : { NewerOn: newer }),
  };
}

function dropPlace({ tx }: ControlContext, volume: Volume, nodeId: string): void {
  const Places = volume.Places.filter(({ NodeID }) => NodeID !== nodeId).map((place) => {
    const { NewerOn, ...rest } = place;
    return NewerOn === nodeId ? rest : place;
  });
  const isOver = Places.length === 0 && !volume.CopyPlan && !volume.Move &&
    !(volume.Copies?.length) && !volume.BackupPlan && !volume.Job;
  if (isOver) tx.remove("volume", volume.ID);
  else {
    // Clear `BackupOf`, because the existing backups belong to the data that was removed. A new
    // volume with the same name will hold unrelated data.
    const BackupOf = volume.BackupOf === nodeId ? { BackupOf: "" } : {};
    // A standby copy's `From` names the node with the original data. Clear `From` in two cases:
    // - It names the dropped node.
    // - It names a node that is no longer in the cluster, and no node has the volume any more.
    const isGone = (id: string) => id === nodeId || (Places.length === 0 && !tx.get("node", id));
    const Copies = (volume.Copies ?? []).map((copy) =>
      isGone(copy.From) ? { ...copy, From: "" } : copy
    );
    tx.update("volume", { ...volume, ...BackupOf, Places, ...(volume.Copies ? { Copies } : {}) });
  }
}

export function forgetVolume(
  context: ControlContext,
  { name, nodeId }: ControlArgs<"volume.forget">,
): null {
  const volume = context.tx.get("volume", name);
  if (!volume) return null;
  // Once a user has removed the volume from its last node, drop its backup and copy plans.
  const { BackupPlan: _, CopyPlan: __, ...rest } = volume;
  dropPlace(context, volume.Places.length > 1 ? volume : rest, nodeId);
  return null;
}

/** Drops the records of the volume data on a node that was removed from the cluster. */
export function forgetNode(context: ControlContext, nodeId: string): void {
  for (const volume of [...context.tx.all("volume")]) {
    const { Copies = [] } = volume;
    const rest = Copies.filter(({ NodeID }) => NodeID !== nodeId);
    if (rest.length < Copies.length) {
      context.tx.update("volume", { ...volume, Copies: rest });
    }
    const now = context.tx.get("volume", volume.ID)!;
    // If another node has a standby copy of the removed node's data, keep the removed node in
    // `Places`. Tasks then wait for the copy to take over, instead of starting with an empty
    // volume.
    const isHere = now.Places.some(({ NodeID }) => NodeID === nodeId);
    if (isHere && !hasCopyOf(now, nodeId)) dropPlace(context, now, nodeId);
  }
}

/**
 * Lets waiting tasks start without their old data. The old data is not deleted from its node. The
 * tasks will still prefer their new data, because it was used more recently.
 */
export function resetVolume(
  { tx }: ControlContext,
  { name }: ControlArgs<"volume.reset">,
): null {
  const volume = findVolume(tx, name);
  const Places = volume.Places.flatMap((place): VolumePlace[] => {
    if (!runningUsers(tx, place.NodeID).has(name) || isAway(tx, place.NodeID)) return [];
    const { NewerOn: _, FromCopy: __, ...rest } = place;
    return [rest];
  });
  // If a standby copy has an empty `From`, the original data is lost and tasks wait for the copy to
  // take over. To end that wait, set `From` to the node that holds the copy.
  const Copies = (volume.Copies ?? []).map((copy) =>
    copy.From === "" ? { ...copy, From: copy.NodeID } : copy
  );
  tx.update("volume", { ...volume, Places, ...(volume.Copies ? { Copies } : {}) });
  return null;
}

export function findVolume(view: View, name: string): Volume {
  const volume = view.get("volume", name);
  if (volume) return volume;
  throw new FleetError(
    "not-found",
    `no node has data of volume ${name}: see fleet volume ls`,
  );
}

/**
 * Returns the entry of `volume.Places` that a request refers to. A volume can have different data
 * on several nodes. If the choice is ambiguous, the error names `flag`, the command-line option
 * that selects a node.
 * @throws FleetError not-found, invalid
 */
export function choosePlace(
  view: View,
  volume: Volume,
  nodeId: string | undefined,
  flag: string,
): VolumePlace {
  const places = volume.Places.filter(({ NodeID }) => view.get("node", NodeID) !== undefined);
  if (nodeId !== undefined) {
    const place = places.find(({ NodeID }) => NodeID === nodeId);
    if (place) return place;
    throw new FleetError("not-found", `${nameOfNode(view, nodeId)} has no volume ${volume.ID}`);
  }
  const used = places.filter(({ NodeID }) => runningUsers(view, NodeID).has(volume.ID));
  const [first, ...others] = used.length > 0 ? used : places;
  if (!first) throw new FleetError("not-found", `no node has data of volume ${volume.ID}`);
  if (others.length > 0) {
    const names = [first, ...others].map(({ NodeID }) => nameOfNode(view, NodeID)).sort().join(
      ", ",
    );
    throw new FleetError(
      "invalid",
      `volume ${volume.ID} has different data on ${names}: name one with ${flag}`,
    );
  }
  return first;
}

/**
 * Returns the update of `BackupOf` that makes scheduled backups follow the data to the node `to`,
 * after a move or a failover to a standby copy.
 */
export const backupsFollow = ({ BackupOf }: Volume, from: string, to: string) =>
  BackupOf === from ? { BackupOf: to } : {};

/** Sanitizes and truncates a message from a node for storage and display. */
export const storedSentence = (text: string) => printableSentence(text).slice(0, MAX_SENTENCE);

export const isAway = (view: View, nodeId: string) =>
  view.get("node", nodeId)?.Status.State !== "ready";
