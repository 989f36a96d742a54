/**
 * The messages of a task that waits for its data: why it waits, and what a person can do. Every
 * command in them works in the present state.
 */
import { FAULT_KINDS } from "../../../base/fault_kinds.ts";
import { shellWord } from "../../../base/shell_words.ts";
import { folderTies } from "../location/project_folders.ts";
import { isAwaited, type Node, nodeName } from "../../../model/nodes/node.ts";
import { sharedEntries } from "../../../model/data/shared_data.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { dataTitle, isFolder } from "../../../model/data/task_data.ts";
import type { View } from "../../../model/view.ts";
import { SHARED_DATA_LABEL, type Volume, type VolumePlace } from "../../../model/data/volume.ts";
import type { Wait } from "../../../model/tasks/wait.ts";
import { placeOn } from "../location/places.ts";
import { moveTarget, moveTargets } from "../jobs/move_targets.ts";
import { fitOfTasks } from "../../scheduler/fit.ts";
import { whyRuledOut } from "../location/ruled_out.ts";
import { serviceOfSlot } from "../location/task_data.ts";
import { siblingsOf, wouldShareDatabase } from "../location/siblings.ts";
import type { Whereabouts } from "../location/whereabouts.ts";
import { reservationOf, reservedMove } from "../jobs/reservation.ts";
import { clockText, moveCommand, nameOfNode, nameOfPlace, risky } from "./phrases.ts";
import { withWaysOut } from "./loss_advice.ts";
import { causeSuffix } from "../../../base/errors.ts";

/** Data on a node that cannot take a task. `refusal` is the scheduler's reason. */
interface Blocked {
  readonly name: string;
  readonly nodeId: string;
  readonly refusal: string;
}

/** A task that waits, and the place with the data that it waits for. */
interface Waiting {
  readonly view: View;
  readonly task: Task;
  readonly blocked: Blocked;
  readonly place: VolumePlace;
  readonly nowMs: number;
}

/** Explains why a task is waiting for its data, and what the user can do. */
export function waitsForData(view: View, task: Task, blocked: Blocked, nowMs: number): Wait {
  const { name, nodeId, refusal } = blocked;
  const node = view.get("node", nodeId);
  const place = placeOn(view.get("volume", name), nodeId) ?? { NodeID: nodeId };
  const waiting = { view, task, blocked, place, nowMs };
  if (!node) return lostWait(waiting, "data-node-removed", "which was removed from the cluster");
  if (isAwaited(node)) return plainWait(waiting, "data-busy", ", which has not reported yet");
  if (isUnusedProjectFolder(waiting)) {
    // The commands for volumes cannot help, because they know only folders that a task has written.
    const advice =
      "to use another node that has the folder, name it in a placement constraint and run fleet up";
    return plainWait(waiting, "data-no-room", `${causeSuffix(refusal)}; ${advice}`);
  }
  if (node.Status.State !== "ready") {
    const since = node.DownSince === undefined ? "" : ` since ${clockText(node.DownSince, nowMs)}`;
    const why = `which is ${node.Status.State}${since}${engineNote(node)}`;
    return lostWait(waiting, "data-node-down", why);
  }
  if (place.Other) return otherDataWait(waiting);
  if (place.DiskFailed) return lostWait(waiting, "data-missing", "where its disk has failed");
  if (place.GoneAt) {
    const since = `where it is missing since ${clockText(place.GoneAt, nowMs)}`;
    const cause = place.Unmounted ? `, because ${place.Unmounted} is not mounted` : "";
    return lostWait(waiting, "data-missing", since + cause);
  }
  return refusedWait(waiting, node);
}

/** Whether the data is a folder of the task's project, such as `./config`, that no task has used. */
const isUnusedProjectFolder = ({ view, task, blocked, place }: Waiting): boolean =>
  !place.Users && folderTies(view, task).some((tie) => tie.name === blocked.name);

/** Explains why a task waits for data that is being moved, backed up or restored, or fails over. */
export function waitsForWork(view: View, volume: Volume): Wait {
  const { ID, Places } = volume;
  const move = reservedMove(volume);
  const heldUp = waitsForStranger(view, volume);
  if (heldUp) return heldUp;
  const isFailingOver = Places.some(({ Adopting }) => Adopting);
  const work = isFailingOver ? "copy" : reservationOf(volume)?.Kind ?? "move";
  const Problem = move?.Stops
    ? `waits for ${dataTitle(ID)}, which is being moved to ${nameOfNode(view, move.To)}`
    : `waits for the ${work} of ${dataTitle(ID)}`;
  return { Kind: "data-busy", Problem };
}

/** Explains why a task waits whose own data is intact. The users of the lost data have the advice. */
export const waitsForLostPart = (name: string): Wait => ({
  Kind: "data-busy",
  Problem: `waits, because ${dataTitle(name)} is lost, and a failover would replace its data too`,
});

/** A failover cannot put its copy in place while a container outside fleet uses the data there. */
function waitsForStranger(view: View, { ID, Places, Copies }: Volume): Wait | undefined {
  const target = Places.find(({ Adopting }) => Adopting);
  const container = Copies?.find(({ NodeID }) => NodeID === target?.NodeID)?.Stranger;
  if (!target || container === undefined) return undefined;
  const node = nameOfNode(view, target.NodeID);
  const cause = `container ${container} on ${node} uses the app's data`;
  return {
    Kind: "data-writer",
    Problem: `waits for the copy of ${dataTitle(ID)}, because ${cause}`,
    Ways: [{ Text: `stop it on ${node}: docker stop ${shellWord(container)}` }],
  };
}

/** A wait without advice. `ending` follows the node's name, with its own punctuation first. */
function plainWait({ view, blocked, place }: Waiting, Kind: Wait["Kind"], ending: string): Wait {
  const Node = nameOfPlace(view, place);
  return { Kind, Problem: `waits for ${dataTitle(blocked.name)} on ${Node}${ending}`, Node };
}

/** The wait for data that is lost, with the ways to go on without it. */
function lostWait(waiting: Waiting, kind: Wait["Kind"], why: string): Wait {
  const { view, task, blocked, nowMs } = waiting;
  return withWaysOut(plainWait(waiting, kind, `, ${why}`), { view, task, lost: blocked, nowMs });
}

/** The node has other files at the data's path. A reset accepts them, instead of starting empty. */
function otherDataWait(waiting: Waiting): Wait {
  const { view, blocked: { name }, place } = waiting;
  const unmounted = place.Unmounted && `${place.Unmounted} is not mounted`;
  const why = `where ${unmounted ?? "other data has taken its place"}`;
  const wait = lostWait(waiting, "data-other", why);
  const files = unmounted ? "the files that are there without it" : "that other data";
  const Text = `start with ${files}: fleet volume reset ${shellWord(name)}`;
  const Node = nameOfPlace(view, place);
  const safeWays = wait.Ways!.filter(({ Risky }) => !Risky);
  return { ...wait, Ways: [...safeWays, { Kind: "reset", Names: [name], Node, ...risky(Text) }] };
}

/** The data is in order, but its node does not take the task. */
function refusedWait(waiting: Waiting, node: Node): Wait {
  const { view, task, blocked: { name, nodeId }, place } = waiting;
  const availability = node.Spec.Availability ?? "active";
  const isActive = availability === "active";
  // A move helps only if the node is ruled out or inactive, and the data is not on network storage.
  const why = isActive ? whyRuledOut(view, task, node) : `which takes no tasks (${availability})`;
  if (why === undefined || place.Shared) return noRoomWait(waiting, node);

  const wait = plainWait(waiting, "data-barred", isActive ? `, but ${why}` : `, ${why}`);
  const target = moveTarget(view, name, nodeId);
  if (target) {
    return { ...wait, Command: moveCommand(view, name, nodeId, shellWord(nodeName(target))) };
  }
  if (isActive) return wait;
  const Command = `fleet node update --availability active ${shellWord(nodeName(node))}`;
  return { ...wait, Command };
}

/** Passes on the scheduler's reason, such as too little memory, and its command if it has one. */
function noRoomWait(waiting: Waiting, node: Node): Wait {
  const wait = plainWait(waiting, "data-no-room", causeSuffix(waiting.blocked.refusal));
  const fit = fitOfTasks(waiting.view, [waiting.task], node);
  return !fit.fits && fit.command ? { ...wait, Command: fit.command } : wait;
}

/**
 * Says that the node is down because its Docker Engine has stopped; empty in other cases. Without
 * this note, the only advice for a machine that is in order would be to give up its data.
 */
function engineNote({ Description }: Node): string {
  if (Description?.Faults?.["engine-stopped"] === undefined) return "";
  const { sentence, wayOut } = FAULT_KINDS["engine-stopped"];
  return `, because ${sentence} (${wayOut})`;
}

/** Explains why a task is waiting when its volumes are on different nodes. */
export function explainVolumesApart(
  view: View,
  task: Task,
  both: readonly [Whereabouts, Whereabouts],
  nowMs: number,
): Wait {
  const locate = ({ data, places }: Whereabouts) => ({
    name: data.name,
    nodeId: places[0]!.NodeID,
    refusal: "",
    isGone: places[0]!.GoneAt !== undefined,
  });
  const first = locate(both[0]);
  const other = locate(both[1]);
  const lost = [other, first].find(({ nodeId, isGone }) =>
    isGone || view.get("node", nodeId)?.Status.State !== "ready"
  );
  if (lost) return waitsForData(view, task, lost, nowMs);
  const where = [first, other].map(({ name, nodeId }) => `${name} on ${nameOfNode(view, nodeId)}`);
  const Problem = `its volumes are on different nodes (${where.join(", ")})`;
  const moves = [{ data: other, to: first.nodeId }, { data: first, to: other.nodeId }];
  for (const { data: { name, nodeId }, to } of moves) {
    if (!moveTargets(view, name, nodeId).some(({ ID }) => ID === to)) continue;
    const Command = moveCommand(view, name, nodeId, shellWord(nameOfNode(view, to)));
    return { Kind: "data-apart", Problem, Command };
  }
  return { Kind: "data-apart", Problem: `${Problem}, and neither can move to the other's node` };
}

/** Explains why a replica waits although a node could take it: another replica's data is there. */
export function waitsForSibling(
  view: View,
  task: Task,
  { volume: { ID: name }, place }: { readonly volume: Volume; readonly place: VolumePlace },
): Wait {
  const sibling = siblingsOf(task, place)[0]?.Slot ?? "";
  const listed = sharedEntries(view.get("service", task.ServiceID ?? "")?.Spec.Labels);
  const label = shellWord(`${SHARED_DATA_LABEL}=${[...listed, name].join(",")}`);
  const data = `${dataTitle(name)} on ${nameOfPlace(view, place)}`;
  const Problem = wouldShareDatabase(view, task, name)
    ? `waits, because ${data} has the database of ${sibling}, and a second server would destroy it`
    : `waits for a node of its own, because ${data} has the data of ${sibling}`;
  const onAllNodes = isFolder(name) ? " and all nodes have them" : "";
  const service = shellWord(serviceOfSlot(slotName(task)));
  const share = `if replicas may write to the same files${onAllNodes}: ` +
    `fleet service update --label-add ${label} ${service}`;
  return { Kind: "data-of-sibling", Problem, Ways: [risky(share)] };
}
