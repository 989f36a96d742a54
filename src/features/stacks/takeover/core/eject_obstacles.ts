/**
 * Refuses `fleet eject`, while the stack still runs, if a volume or folder cannot get to where
 * Docker Compose expects it.
 */
import { placeOn } from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { checkTakesWork } from "@/src/model/nodes/working_nodes.ts";
import { commonMounts, dataTitle, isFolder, overlaps } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { DataForCompose } from "../eject.model.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { isBeingRestored, reservationOf, reservedMove } from "@/src/core/data/jobs/reservation.ts";
import { type Leaving, refuseEject } from "./leaving_stack.ts";
import { withCause } from "@/src/base/errors.ts";

/** Refuses now if the move or rename of this data would fail later, when the stack is down. */
export function checkCanCome(view: View, leaving: Leaving, data: DataForCompose): void {
  checkIsAvailable(view, leaving, data);
  const isOnComposeNode = data.NodeID === leaving.nodeId;
  const keepsName = data.Name === data.To;
  if (isOnComposeNode && keepsName) return;
  checkNothingElseUses(view, leaving, data);
  checkSparesProjectFolder(leaving, data);
  if (!isOnComposeNode) checkBothNodesCanMove(view, leaving, data);
}

function refuseData({ stack }: Leaving, { Name }: DataForCompose, why: string): never {
  return refuseEject(stack, `${dataTitle(Name)} ${why}`);
}

function checkIsAvailable(view: View, leaving: Leaving, data: DataForCompose): void {
  const { Name, Node, NodeID } = data;
  const volume = view.get("volume", Name)!;
  if (view.get("node", NodeID)?.Status.State !== "ready") {
    refuseData(
      leaving,
      data,
      `is on ${Node}, which does not answer: bring it back, or see "fleet doctor"`,
    );
  }
  const move = reservedMove(volume);
  const movesElsewhere = move && move.To !== leaving.nodeId;
  // `Adopting` means that the node is about to put a standby copy in the data's place.
  if (movesElsewhere || isBeingRestored(volume) || placeOn(volume, NodeID)?.Adopting) {
    refuseData(leaving, data, "is being moved or restored: wait for that");
  }
}

function checkNothingElseUses(view: View, leaving: Leaving, data: DataForCompose): void {
  const volume = view.get("volume", data.Name)!;
  // A job, such as a backup, reserves the volume meanwhile. A move to this node is no obstacle.
  const job = reservationOf(volume);
  if (job && job.Kind !== "move") {
    refuseData(
      leaving,
      data,
      `has ${job.Kind === "update" ? "an" : "a"} ${job.Kind} under way: wait for that`,
    );
  }
  const otherUser = userInOtherStack(view, leaving.stack, data);
  if (otherUser) {
    refuseData(
      leaving,
      data,
      `must move, and ${otherUser.Spec.Name} of another stack uses it: remove that service first`,
    );
  }
}

/** A service outside the stack that mounts the data, or something that the data would replace. */
function userInOtherStack(view: View, stack: string, { Name, To }: DataForCompose) {
  const isAffected = (name: string) =>
    overlaps(name, Name) || name === To || name.startsWith(`${To}/`);
  return [...view.all("service")].find((service) =>
    stackOf(service) !== stack && !service.Spec.Mode?.Global &&
    commonMounts(service.Spec.TaskTemplate).some(({ name }) => isAffected(name))
  );
}

function checkSparesProjectFolder(leaving: Leaving, data: DataForCompose): void {
  const { To } = data;
  if (isFolder(To) && `${leaving.request.Deploy.Folder?.Path}/`.startsWith(`${To}/`)) {
    refuseData(
      leaving,
      data,
      `would replace the project's own folder: write its path in the file in place of ${To}`,
    );
  }
}

function checkBothNodesCanMove(view: View, leaving: Leaving, data: DataForCompose): void {
  for (const id of [data.NodeID, leaving.nodeId]) {
    const node = view.get("node", id);
    if (node) checkTakesWork(node, "moves of data");
    const problem = node?.Description?.Volumes?.Problem;
    if (problem) {
      refuseData(
        leaving,
        data,
        withCause(`must move, and ${nameOfNode(view, id)} cannot move it`, problem),
      );
    }
  }
}
