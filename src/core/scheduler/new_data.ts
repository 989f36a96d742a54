/** Chooses the node for a task that begins with empty data. */
import type { Node } from "../../model/nodes/node.ts";
import { getsAgentSocket } from "../../model/containers/bind_settings.ts";
import { slotName, type Task } from "../../model/tasks/task.ts";
import type { Volume, VolumePlace } from "../../model/data/volume.ts";
import type { Wait } from "../../model/tasks/wait.ts";
import { bundleOf } from "../data/location/bundle.ts";
import { isLeft, placeOfSlot, placeOn } from "../data/location/places.ts";
import { whyRuledOut } from "../data/location/ruled_out.ts";
import { waitsForData, waitsForSibling } from "../data/waits/reasons.ts";
import { dataOf, staysWithData } from "../data/location/task_data.ts";
import { mayJoin } from "../data/location/siblings.ts";
import { firstNode } from "./first_node.ts";
import type { Placed, PlacementGroup } from "./group.ts";
import type { Trial } from "./needs.ts";

export interface Pass extends Trial {
  readonly group: PlacementGroup;
}

/** Other replicas' data to which the task would write, by node id. */
export type Taken = ReadonlyMap<
  string,
  readonly { readonly volume: Volume; readonly place: VolumePlace }[]
>;

interface Wishes {
  /** Ids of nodes that have some of the task's data. */
  readonly preferred: readonly string[];
  readonly taken: Taken;
  /** Whether the task leaves its own data behind. */
  readonly hasOwn: boolean;
}

interface Search extends Wishes {
  /** The records of the task's data. */
  readonly volumes: readonly Volume[];
  /** Whether other tasks wait for data that is missing on the node. */
  readonly isMissed: (nodeId: string) => boolean;
  readonly isFree: (node: Node) => boolean;
}

/** Places a task that begins with empty data, away from other replicas' data and from old data. */
export function withNewData(task: Task, wishes: Wishes, pass: Pass): Placed | Wait {
  const { view, claims } = pass;
  const volumes = dataOf(view, task).flatMap(({ name, counts }) =>
    counts ? claims.get(name) ?? [] : []
  );
  // A start there would make missing data anew, and so end the wait of the tasks that need it.
  const isMissed = (id: string) =>
    volumes.some((each) =>
      placeOn(each, id)?.GoneAt && placeOfSlot(each, slotName(task))?.NodeID !== id
    );
  const isFree = ({ ID }: Node) => !wishes.taken.has(ID) && !isMissed(ID);
  const search = { ...wishes, volumes, isMissed, isFree };
  return onFreeNode(task, search, pass) ?? besideSibling(task, search, pass);
}

/** Places the task on a node without another replica's data, if there is such a node. */
function onFreeNode(task: Task, search: Search, pass: Pass): Placed | undefined {
  const { view, group, claims } = pass;
  const { preferred, taken, volumes, isMissed, isFree } = search;
  const { others, names } = bundleOf(view, task);
  const isClean = (node: Node) => isFree(node) && !volumes.some((each) => isLeft(each, node.ID));
  const suitsAll = (node: Node) =>
    isFree(node) && others.every((other) => whyRuledOut(view, other, node) === undefined);
  const near = others.length === 0 ? [] : names.flatMap((name) => claims.get(name)?.Places ?? [])
    .filter(({ Shared, Dismissed }) => !Shared && !Dismissed).map(({ NodeID }) => NodeID);
  const first = firstNode(task, group.nodes, pass)?.node.ID ?? [];
  for (const id of new Set(preferred.concat(near, first))) {
    const placed = taken.has(id) || isMissed(id) ? undefined : group.place(task, id);
    if (placed && !("Kind" in placed)) return placed;
  }
  const isBest = (node: Node) => isClean(node) && suitsAll(node);
  // Only a manager's socket shows the cluster.
  const onManager = getsAgentSocket(task.Spec.ContainerSpec)
    ? group.placeWhere(task, (node) => node.Role === "manager" && isBest(node))
    : undefined;
  return onManager ?? group.placeWhere(task, isBest) ??
    group.placeWhere(task, suitsAll) ?? group.placeWhere(task, isClean) ??
    group.placeWhere(task, isFree);
}

/** Lets the task share another replica's data if it may. Otherwise returns why it waits. */
function besideSibling(task: Task, search: Search, { view, group, nowMs }: Pass): Placed | Wait {
  const { preferred, taken, hasOwn, volumes, isMissed, isFree } = search;
  // A node that is only away for now would give the task data of its own.
  const isAway = (node: Node) =>
    node.Status.State !== "ready" && (node.Spec.Availability ?? "active") === "active" &&
    isFree(node) && !preferred.includes(node.ID) && !whyRuledOut(view, task, node);
  const mayShare = !staysWithData(view, task) || ![...view.all("node")].some(isAway);
  const barredOn = (id: string) =>
    taken.get(id)?.find((each) => !mayShare || !mayJoin(view, task, each, hasOwn ? "own" : "none"));
  const isOpen = ({ ID }: Node) => !isMissed(ID) && !barredOn(ID);
  const beside = group.placeWhere(task, isOpen);
  if (beside) return beside;
  const nodeId = group.bestNode(task) ?? "";
  const missed = volumes.find((each) => placeOn(each, nodeId)?.GoneAt);
  if (missed) return waitsForData(view, task, { name: missed.ID, nodeId, refusal: "" }, nowMs);
  const barred = barredOn(nodeId);
  return barred ? waitsForSibling(view, task, barred) : group.place(task);
}
