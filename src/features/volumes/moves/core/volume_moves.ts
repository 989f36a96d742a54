/**
 * Starts a move of a volume or folder. Starting only checks the request and stores the move in the
 * volumes' records.
 */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { timeText } from "@/src/model/meta.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { MoveCause, VolumeMove } from "@/src/model/data/volume.ts";
import { companions } from "@/src/core/data/failover/companions.ts";
import { moveTarget, whyNoMoveTarget } from "@/src/core/data/jobs/move_targets.ts";
import { nameOfNode, nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import type { MoveContext } from "./move_context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { choosePlace, findVolume } from "../../inventory/core/volume_records.ts";
import { checkNoReaderLeft } from "./left_readers.ts";
import {
  checkedNode,
  checkMove,
  checkPartReadersFollow,
  checkSource,
  checkStillData,
} from "./move_checks.ts";
import { checkNoOtherApp } from "../../inventory/core/inner_folders.ts";

type MoveRequest = ControlArgs<"volume.move"> & {
  /** Given for the move of a drain, and for an app's return to its home. */
  readonly cause?: MoveCause | undefined;
};

/**
 * Starts moving a volume's data to another node, together with the other volumes that the same
 * tasks use. If `to` is omitted, picks the node that has the fewest volumes and can run the tasks.
 * @throws FleetError not-found, conflict, invalid, unavailable
 */
export function moveVolume(
  context: MoveContext,
  { name, from, to, isForDrain, cause = isForDrain ? "drain" : undefined }: MoveRequest,
): { id: string; to: string } {
  const { tx, nowMs, newId } = context;
  const volume = findVolume(tx, name);
  if (volume.Move) return joinRunningMove(tx, name, volume.Move, to);
  const place = choosePlace(tx, volume, from, "--from");
  if (!tx.get("node", place.NodeID)) {
    throw new FleetError(
      "conflict",
      `${dataTitle(name)} is on ${nameOfPlace(tx, place)}, which was removed: join it again first`,
    );
  }
  // This throws if the source cannot send the data.
  checkedNode(tx, place.NodeID);
  const target = to === undefined ? bestTarget(tx, name, place.NodeID) : checkedNode(tx, to);
  if (place.NodeID === target.ID) {
    throw new FleetError("conflict", `${dataTitle(name)} is on ${nodeName(target)} already`);
  }
  // Companions are the volumes and folders that must be of one moment, so they move together.
  const names = companions(tx, name, place.NodeID);
  for (const companion of names) checkSource(tx, companion, place.NodeID, names);
  checkNoReaderLeft(tx, names, { From: place.NodeID, To: target.ID, Cause: cause });
  checkPartReadersFollow(tx, names, { from: place.NodeID, to: target });
  checkNoOtherApp(tx, names, { From: place.NodeID, To: target.ID });
  const isChosen = from !== undefined && to !== undefined;
  const id = newId();
  for (const companion of names) {
    checkMove(tx, companion, { from: place.NodeID, to: target, isChosen });
    const Move = {
      ID: id,
      From: place.NodeID,
      To: target.ID,
      ...(companion === name ? {} : { With: name }),
      ...(isForDrain && { Cause: "drain" as const }),
      Phase: "copy" as const,
      StartedAt: timeText(nowMs),
    };
    tx.update("volume", { ...findVolume(tx, companion), Move });
  }
  checkStillData(tx, names, place.NodeID);
  return { id, to: target.ID };
}

/** A repeated request gets the running move. @throws FleetError conflict for another target */
function joinRunningMove(
  view: View,
  name: string,
  move: VolumeMove,
  to: string | undefined,
): { id: string; to: string } {
  if (to === undefined || move.To === to) return { id: move.ID, to: move.To };
  throw new FleetError(
    "conflict",
    `${dataTitle(name)} is being moved to ${nameOfNode(view, move.To)} already`,
  );
}

/** @throws FleetError unavailable if no other node can take the volume's tasks */
function bestTarget(view: View, name: string, from: string): Node {
  const best = moveTarget(view, name, from);
  if (best) return best;
  const reason = whyNoMoveTarget(view, name, from);
  throw new FleetError(
    "unavailable",
    withCause(`no other node can take ${dataTitle(name)}`, reason),
  );
}
