/**
 * Decides which anchors a node gets. Data with a standby copy has none, because the copy may run
 * already.
 */
import { placeOn } from "@/src/core/data/location/places.ts";
import { dataOf, staysWithData } from "@/src/core/data/location/task_data.ts";
import { sameValue } from "@/src/core/dispatcher/assignments.ts";
import type { Assignment } from "@/src/model/calls/session.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { dataMounts, isFolder, writtenSources } from "@/src/model/data/task_data.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { Applied, View } from "@/src/model/view.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { isCopied } from "@/src/core/data/standby/covered_data.ts";
import { reservedMove } from "@/src/core/data/jobs/reservation.ts";

/** What the leader can promise about a volume's data on one node. */
type Standing =
  /** Other data can take its place, or has done so. */
  | { readonly kind: "replaceable" }
  /** `birth` is empty if the node has reported none. */
  | { readonly kind: "irreplaceable"; readonly birth: string };

/** Adds an anchor to a node's assignments for each of its writing tasks that can have one. */
export function addAnchors(
  assignments: Map<string, Assignment>,
  view: View,
  tasks: readonly Task[],
): void {
  for (const task of tasks) {
    if (!shouldRun(task) || !writesData(task)) continue;
    // A task of a global service has no successor on another node. So it always gets an anchor,
    // with no births to check.
    const isGlobal = task.Slot === undefined;
    const births = isGlobal ? {} : birthsIfAnchored(view, task);
    if (births) assignments.set(`anchor/${task.ID}`, { kind: "anchor", id: task.ID, births });
  }
}

const shouldRun = ({ DesiredState, Status }: Task): boolean =>
  DesiredState !== "shutdown" && DesiredState !== "remove" && !isTerminal(Status.State);

const writesData = ({ Spec }: Task): boolean => writtenSources(Spec).length > 0;

/**
 * The births of the task's written folders by path. Undefined if the task gets no anchor, because
 * it could start on another node without a person's decision.
 */
function birthsIfAnchored(view: View, task: Task): Record<string, string> | undefined {
  // `staysWithData` says that the task may start only on the node that has its data.
  if (writesElsewhere(task) || !staysWithData(view, task)) return undefined;
  const births: Record<string, string> = {};
  for (const { name } of dataOf(view, task).filter((data) => data.writes)) {
    const standing = standingOn(view, view.get("volume", name), task.NodeID ?? "");
    if (standing.kind === "replaceable") return undefined;
    if (standing.birth && isFolder(name)) births[name] = standing.birth;
  }
  return births;
}

/** Whether the task writes to a network file system, or through another driver. */
function writesElsewhere(task: Task): boolean {
  return (task.Spec.ContainerSpec?.Mounts ?? []).some((mount) => {
    // `dataMounts` lists only the mounts on the node's own disks.
    const withOnlyThisMount = {
      ...task,
      Spec: { ContainerSpec: { Mounts: [mount] } },
    };
    return writesData(withOnlyThisMount) &&
      dataMounts(withOnlyThisMount).length === 0;
  });
}

function standingOn(view: View, volume: Volume | undefined, nodeId: string): Standing {
  // The place is the volume's record of its data on this node.
  const place = placeOn(volume, nodeId);
  if (!volume || !place || canBeReplaced(view, volume, place)) return { kind: "replaceable" };
  return { kind: "irreplaceable", birth: place.Birth ?? "" };
}

function canBeReplaced(view: View, volume: Volume, place: VolumePlace): boolean {
  const hasStandbyCopies = isCopied(view, volume) || !!volume.Copies?.length;
  const isMovingOrFailingOver = !!(reservedMove(volume) || place.Adopting);
  const isMissingOrGivenUp = !!(place.GoneAt || place.Dismissed);
  const isOnNetworkStorage = !!place.Shared;
  const hasNewerDataElsewhere = !!place.NewerOn;
  return hasStandbyCopies || isMovingOrFailingOver || isMissingOrGivenUp || isOnNetworkStorage ||
    hasNewerDataElsewhere;
}

/** The ids of the nodes whose anchors this change of the store can affect. */
export function anchorReach(view: View, change: Applied): string[] {
  const { op, table, object, previous } = change;
  if (table === "volume") {
    const nodeIds = [...object.Places, ...previous?.Places ?? []].map(({ NodeID }) => NodeID);
    const hasNewStanding = (id: string) =>
      !sameValue(standingOn(view, object, id), standingOn(view, previous, id));
    return op === "remove" ? nodeIds : nodeIds.filter(hasNewStanding);
  }
  // A service's labels, and else the cluster's policy, say whether tasks stay with their data.
  if (table === "service" && !sameValue(object.Spec.Labels, previous?.Spec.Labels)) {
    const writers = [...view.tasksOfService(object.ID)].filter(writesData);
    return writers.map(({ NodeID }) => NodeID).filter((id) => id !== undefined);
  }
  if (table === "cluster" && object.Policy?.Volumes !== previous?.Policy?.Volumes) {
    return allNodeIds(view);
  }
  return [];
}

const allNodeIds = (view: View): string[] => [...view.all("node")].map(({ ID }) => ID);
