/**
 * Decides whether data with standby copies is in a planned stop. The result is stored in the data's
 * place, because a node that is down no longer shows whether its tasks had stopped before.
 */
import type { PlannedStop, PowerCut, StopCause } from "../../../model/data/planned_stop.ts";
import { dataMounts } from "../../../model/data/task_data.ts";
import type { Volume, VolumePlace } from "../../../model/data/volume.ts";
import { timeText } from "../../../model/meta.ts";
import type { Node } from "../../../model/nodes/node.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { compareStates } from "../../../model/tasks/task_state.ts";
import { isOnNode } from "../../../model/tasks/task_transitions.ts";
import type { Change, View } from "../../../model/view.ts";
import { slotsWithDataOn } from "../location/places.ts";
import { serviceOfSlot } from "../location/task_data.ts";
import { hasSignedOff } from "./stopped_writers.ts";

/** A volume's data on a node that is not down. */
interface LiveData {
  readonly volume: Volume;
  readonly node: Node;
  /** The node's tasks that mount the data for writing, also those that have ended. */
  readonly writers: readonly Task[];
}

/** The volume with the present `Stop` in each place; `volume` itself if nothing changes. */
export function withPlannedStops(view: View, volume: Volume, nowMs: number): Volume {
  const Places = volume.Places.map((place) =>
    withStop(place, presentStop(view, volume, place, nowMs))
  );
  const isSame = Places.every((place, index) => place === volume.Places[index]);
  return isSame ? volume : { ...volume, Places };
}

/** The stop that the place should have now; undefined if its data is in service or has no copy. */
function presentStop(
  view: View,
  volume: Volume,
  place: VolumePlace,
  nowMs: number,
): PlannedStop | undefined {
  if (!isCopiedFrom(volume, place.NodeID)) return undefined;
  const node = view.get("node", place.NodeID);
  if (!node || node.Status.State === "down") return stopOfAbsentNode(node, place);

  const writers = [...view.tasksOfNode(node.ID)].filter((task) => writesTo(task, volume.ID));
  const data = { volume, node, writers };
  // A stop outlasts its cause until the node shows that it works again. It may be off already.
  const earlierCause = isBackInService(data) ? undefined : place.Stop?.Cause;
  const Cause = presentCause(view, data) ?? earlierCause;
  if (!Cause) return undefined;
  // A node that is back can write again, so its next absence needs a new proof of a power cut.
  const stored = place.Stop?.PowerCut;
  const mark = stored && { PowerCut: node.Status.State === "ready" ? "possible" as const : stored };
  if (!haveWritesEnded(data, Cause)) return { Cause, ...mark };
  // A stop that had settled before keeps its time, and its list of the copies made since.
  return { SettledAt: timeText(nowMs), ...place.Stop, Cause, ...mark };
}

/**
 * The changes with which a leader begins after an outage of the managers. A node that is not back
 * yet may have shut down unheard, so its copied data counts as stopped until it runs again.
 */
export function stopsAfterOutage(view: View): Change[] {
  return changePlaces(view, (volume, place) => withOutageStop(view, volume, place));
}

function withOutageStop(view: View, volume: Volume, place: VolumePlace): VolumePlace {
  const node = view.get("node", place.NodeID);
  const isMissing = node !== undefined && node.Status.State !== "ready";
  if (!isMissing || !isCopiedFrom(volume, node.ID)) return place;
  const outage: PlannedStop = { Cause: "managers", PowerCut: "possible" };
  return withStop(place, stopOfAbsentNode(node, place) ?? outage);
}

const powerCutOf = ({ Stop }: VolumePlace): PowerCut | undefined =>
  Stop?.Cause === "managers" ? Stop.PowerCut : undefined;

/** The nodes whose data may have stopped in a power cut of all machines, by id. */
export function powerCuts(view: View): Map<string, PowerCut> {
  const byNode = new Map<string, PowerCut>();
  for (const place of [...view.all("volume")].flatMap(({ Places }) => Places)) {
    const powerCut = powerCutOf(place);
    if (powerCut && byNode.get(place.NodeID) !== "possible") byNode.set(place.NodeID, powerCut);
  }
  return byNode;
}

/**
 * What a leader finds out about a possible power cut.
 * - `certain`: see {@link PowerCut}.
 * - `ruled-out`: some machine has stayed on, so the stop lasts until its node is back.
 * - `over`: the node has had the time to boot, so the stop ends.
 */
export type PowerCutFinding = "certain" | "ruled-out" | "over";

/** The changes that store the finding in the node's stops. */
export function storeFinding(view: View, nodeId: string, finding: PowerCutFinding): Change[] {
  if (finding === "certain" && view.get("node", nodeId)?.Status.State === "ready") return [];
  const isConcerned = (place: VolumePlace) => place.NodeID === nodeId && powerCutOf(place);
  return changePlaces(
    view,
    (_, place) => isConcerned(place) ? withStop(place, stopAfter(finding, place.Stop!)) : place,
  );
}

function stopAfter(finding: PowerCutFinding, stop: PlannedStop): PlannedStop | undefined {
  if (finding === "over") return undefined;
  const { PowerCut: _, ...rest } = stop;
  return finding === "certain" ? { ...rest, PowerCut: finding } : rest;
}

function changePlaces(
  view: View,
  change: (volume: Volume, place: VolumePlace) => VolumePlace,
): Change[] {
  const changes: Change[] = [];
  for (const volume of view.all("volume")) {
    const Places = volume.Places.map((place) => change(volume, place));
    if (Places.every((place, index) => place === volume.Places[index])) continue;
    changes.push({ op: "update", table: "volume", object: { ...volume, Places } });
  }
  return changes;
}

/** The place with this stop, or without any; `place` itself if nothing changes. */
function withStop(place: VolumePlace, Stop: PlannedStop | undefined): VolumePlace {
  const { Stop: stored, ...rest } = place;
  const isSame = Stop?.Cause === stored?.Cause && Stop?.SettledAt === stored?.SettledAt &&
    Stop?.PowerCut === stored?.PowerCut;
  if (isSame) return place;
  return Stop ? { ...rest, Stop } : rest;
}

/**
 * The stop of data whose node is down or removed. Only the node's own last words begin one. A
 * drain or a `fleet stop` after a power cut does not, because the newest writes were lost before.
 */
export function stopOfAbsentNode(
  node: Node | undefined,
  place: VolumePlace,
): PlannedStop | undefined {
  if (place.Stop || !node) return place.Stop;
  const Cause = causeAnnouncedBy(node);
  return Cause && { Cause };
}

/** What the node itself has said about its stop; undefined if it has announced none. */
function causeAnnouncedBy(node: Node): StopCause | undefined {
  if (node.Stopping) return node.Stopping;
  if (node.Description?.Faults?.["engine-stopped"] !== undefined) return "engine";
  if (!hasSignedOff(node)) return undefined;
  // The node has said that it runs no tasks: it has left for good, or only its engine has stopped.
  return node.MayReturn === false ? "leave" : "engine";
}

/** Why the data must stop now; undefined if nothing asks for that. */
function presentCause(view: View, { volume, node, writers }: LiveData): StopCause | undefined {
  const announced = causeAnnouncedBy(node);
  if (announced) return announced;
  if (node.Spec.Availability === "drain") return "drain";
  const isStillWanted = writers.some(shouldRun) || hasComingWriter(view, volume, node.ID);
  return isStillWanted ? undefined : "tasks";
}

/** Whether the node is ready and has begun to start a writer, which proves that it is not off. */
function isBackInService({ node, writers }: LiveData): boolean {
  const hasBegun = (task: Task) =>
    shouldRun(task) && mayWrite(task) && task.Status.State !== "assigned";
  return node.Status.State === "ready" && writers.some(hasBegun);
}

/** Whether the data can no longer change, so that a copy would have every write. */
function haveWritesEnded({ node, writers }: LiveData, cause: StopCause): boolean {
  // A node that shuts down or leaves starts no container any more, whatever its tasks' records say.
  // If only its agent stops, the containers keep running.
  const isNodeEnding = cause === node.Stopping && cause !== "agent";
  return isNodeEnding || !writers.some(mayWrite);
}

/** Whether the task mounts this volume or folder itself for writing. */
export const writesTo = (task: Task, name: string): boolean =>
  dataMounts(task).some((mount) => mount.name === name && mount.writes);

/** `StoppedAt` marks a container that a person has stopped with `docker stop`. */
const mayWrite = ({ Status }: Task): boolean => isOnNode(Status.State) && !Status.StoppedAt;

/** Whether the task is wanted: neither fleet nor a person has stopped it, and it has work left. */
const shouldRun = ({ DesiredState, Status }: Task): boolean =>
  compareStates(DesiredState, "shutdown") < 0 && Status.State !== "complete" && !Status.StoppedAt;

/** Whether a replica with its data here has a new task that waits for a node, as after a crash. */
function hasComingWriter(view: View, volume: Volume, nodeId: string): boolean {
  return slotsWithDataOn(volume, nodeId).some((slot) => {
    const service = view.byName("service", serviceOfSlot(slot));
    return [...view.tasksOfService(service?.ID ?? "")].some((task) =>
      !task.NodeID && slotName(task) === slot && shouldRun(task) && writesTo(task, volume.ID)
    );
  });
}

/** Whether another node has a standby copy of the volume's data on this node. */
export const isCopiedFrom = ({ Copies = [] }: Volume, nodeId: string): boolean =>
  Copies.some(({ From, NodeID }) => From === nodeId && NodeID !== nodeId);
