/** Makes the rows of kept trees, from the nodes' answers and from the store's places. */
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { companions } from "@/src/core/data/failover/companions.ts";
import { moveTarget } from "@/src/core/data/jobs/move_targets.ts";
import { mayBeReplaced, reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { leftAt } from "@/src/core/data/location/left_data.ts";
import { isLeft, placeOfSlot, placeOn, slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { nameOfNode, nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { isFormerFolder } from "../inventory/former_folders.model.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { abandonedVersionAt } from "@/src/model/stacks/versions.ts";
import type { View } from "@/src/model/view.ts";
import { boundVolumes } from "../inventory/core/aliases.ts";
import { lossOf, tasksWith } from "../inventory/core/volume_users.ts";
import type { NodeTree } from "../jobs/data_calls.model.ts";
import { dueCopies } from "../standby/core/due_copies.ts";
import { type KeptReason, type KeptTree, type MoveBack, REASONS } from "./kept_tree.model.ts";

/** The rows for the trees that a node has reported. */
export function reportedTrees(
  view: View,
  nodeId: string,
  trees: readonly NodeTree[],
  nowMs: number,
): KeptTree[] {
  const dueNames = dueCopies(view, nowMs).filter(({ to }) => to === nodeId)
    .flatMap(({ names }) => names);
  return trees.map(({ name, time, reason, bytes, sharedBytes, until, isPartial, putBy }) => {
    const common = commonFields(view, name, time, reason);
    // A standby copy that is due continues an unfinished transfer.
    const isContinued = reason === "unfinished" && dueNames.includes(name);
    return {
      ...common,
      Node: nameOfNode(view, nodeId),
      NodeID: nodeId,
      Bytes: bytes,
      SharedBytes: sharedBytes,
      Until: until,
      IsPartial: isPartial,
      CanComeBack: !isPartial || (putBy !== undefined && !hasLeftNode(view, name, nodeId)),
      NeededBy: common.NeededBy ?? (isContinued ? "copy" : undefined),
    };
  });
}

/** Whether the data is lost, or in use on another node. A project's own files have no record. */
export function hasLeftNode(view: View, name: string, nodeId: string): boolean {
  const volume = view.get("volume", name);
  if (!volume) return false;
  const place = placeOn(volume, nodeId);
  return !place || place.GoneAt !== undefined || isLeft(volume, nodeId);
}

/** The rows for the data that slots have left in its place, as after a failover. They lack sizes. */
export function leftTrees(view: View): KeptTree[] {
  const folders = boundVolumes(view);
  // A volume with `o=bind` is only another name of its folder.
  const isAlias = ({ ID }: Volume) => view.get("volume", folders.get(ID) ?? "") !== undefined;
  return [...view.all("volume")].filter((volume) => !isAlias(volume)).flatMap((volume) =>
    volume.Places
      .filter((place) => isLeftTree(view, volume, place))
      .map((place) => leftTree(view, volume, place))
  );
}

function isLeftTree(view: View, volume: Volume, place: VolumePlace): boolean {
  if (place.Shared || place.GoneAt || !view.get("node", place.NodeID)) return false;
  return isLeft(volume, place.NodeID) && !isFormerFolder(view, volume, place);
}

function leftTree(view: View, volume: Volume, place: VolumePlace): KeptTree {
  // `fleet volume reset` forgets the slots, whose times tell when they have left.
  const time = leftAt(volume, place) ?? place.UsedAt ?? volume.CreatedAt;
  const common = commonFields(view, volume.ID, time, "left");
  const isMounted = isReady(view, place.NodeID) &&
    tasksWith(view, place.NodeID, volume.ID).length > 0;
  return {
    ...common,
    Node: nameOfPlace(view, place),
    NodeID: place.NodeID,
    CanComeBack: true,
    NeededBy: common.NeededBy ?? (isMounted ? "task" : undefined),
  };
}

function commonFields(view: View, name: string, time: string, reason: KeptReason) {
  const volume = view.get("volume", name);
  return {
    ID: `${name}@${time}`,
    Name: name,
    Reason: reason,
    IsUnique: REASONS[reason].worth === "unique",
    // A running job that may replace the volume's data, such as a restore, needs its old data too.
    NeededBy: mayBeReplaced(volume) ? reservationOf(volume)!.Kind : undefined,
    LastBecause: reason === "copy" ? "its source has lost data since" : lossOf(view, name),
  };
}

/** @throws FleetError invalid if only a person can choose the node; conflict for an older app */
export function planMoveBack(view: View, tree: KeptTree): MoveBack {
  const { Name, Node, NodeID } = tree;
  checkWriter(view, tree);
  const toId = nodeOfTasks(view, view.get("volume", Name)!, NodeID);
  if (toId === undefined) {
    const command = `fleet volume move --from ${shellWord(Node)} ${shellWord(Name)} NODE`;
    throw new FleetError("invalid", `name the node on which tasks use ${Name} again: ${command}`);
  }
  const others = companions(view, Name, NodeID).filter((other) => other !== Name);
  return { Names: [Name, ...others], From: Node, To: nameOfNode(view, toId) };
}

/** An app can migrate the data of its earlier versions, but may damage that of a later one. */
function checkWriter(view: View, { ID, Name, NodeID }: KeptTree): void {
  const leftTime = ID.slice(Name.length + 1);
  const { Users = [] } = placeOn(view.get("volume", Name)!, NodeID)!;
  for (const app of new Set(Users.flatMap(({ Stack }) => Stack ?? []))) {
    const version = abandonedVersionAt(view, app, leftTime);
    if (version === undefined) continue;
    const rollback = `fleet stack rollback --to ${version} ${shellWord(app)}`;
    throw new FleetError(
      "conflict",
      `version ${version} of ${app} has written this data, and older images run now: run ${rollback} first, or save the files with --to FOLDER`,
    );
  }
}

/** The node to which the slots have gone from `fromId`, or another one if that is lost. */
function nodeOfTasks(view: View, volume: Volume, fromId: string): string | undefined {
  const { Users = [] } = placeOn(volume, fromId)!;
  const places = Users.length > 0
    ? Users.flatMap(({ Slot }) => placeOfSlot(volume, Slot) ?? [])
    : volume.Places.filter(({ NodeID }) => slotsWithDataOn(volume, NodeID).length > 0);
  const [nodeId, ...otherIds] = new Set(places.map(({ NodeID }) => NodeID));
  if (nodeId === undefined || otherIds.length > 0) return undefined;
  if (isReady(view, nodeId)) return nodeId;
  // Slots follow a move only if the place still names them.
  return Users.length > 0 ? moveTarget(view, volume.ID, fromId)?.ID : undefined;
}
