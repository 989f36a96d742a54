/** Starts a move of a volume or folder. Starting only checks the request and stores the job. */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { timeText } from "@/src/model/meta.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { MoveCause, VolumeMove } from "@/src/model/data/volume.ts";
import { companions } from "@/src/core/data/failover/companions.ts";
import { moveTarget, whyNoMoveTarget } from "@/src/core/data/jobs/move_targets.ts";
import { nameOfNode, nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { type MoveContext, storeMove } from "./move_ends.ts";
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
import { moveOf } from "../move_job.model.ts";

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
  { tx, nowMs, newId }: MoveContext,
  request: ControlArgs<"volume.move">,
): { id: string; to: string } {
  const { name, to, isForDrain } = request;
  const running = moveOf(tx, name);
  if (running) return joinRunningMove(tx, name, running, to);
  const { To, ...source } = checkedMove(tx, request);
  const ID = newId();
  storeMove(tx, {
    ID,
    Kind: "move",
    StartedAt: timeText(nowMs),
    To,
    Sources: [{ ID, ...source }],
    Named: name,
    ...(isForDrain && { Cause: "drain" }),
    Step: "copy",
  });
  return { id: ID, to: To };
}

/** The data that would move, with its two nodes. @throws FleetError the refusal of the move */
export function checkedMove(
  view: View,
  { name, from, to, isForDrain, cause = isForDrain ? "drain" : undefined }: MoveRequest,
): { From: string; To: string; Names: string[] } {
  const volume = findVolume(view, name);
  const place = choosePlace(view, volume, from, "--from");
  if (!view.get("node", place.NodeID)) {
    throw new FleetError(
      "conflict",
      `${dataTitle(name)} is on ${
        nameOfPlace(view, place)
      }, which was removed: join it again first`,
    );
  }
  // This throws if the source cannot send the data.
  checkedNode(view, place.NodeID);
  const target = to === undefined ? bestTarget(view, name, place.NodeID) : checkedNode(view, to);
  if (place.NodeID === target.ID) {
    throw new FleetError("conflict", `${dataTitle(name)} is on ${nodeName(target)} already`);
  }
  // Companions are the volumes and folders that must be of one moment, so they move together.
  const names = companions(view, name, place.NodeID);
  for (const companion of names) checkSource(view, companion, place.NodeID, names);
  checkNoReaderLeft(view, names, { From: place.NodeID, To: target.ID, Cause: cause });
  checkPartReadersFollow(view, names, { from: place.NodeID, to: target });
  checkNoOtherApp(view, names, { From: place.NodeID, To: target.ID });
  const isChosen = from !== undefined && to !== undefined;
  for (const companion of names) {
    checkMove(view, companion, { from: place.NodeID, to: target, isChosen });
  }
  checkStillData(view, { names, from: place.NodeID }, isForDrain ? undefined : name);
  return { From: place.NodeID, To: target.ID, Names: [...names].sort() };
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
