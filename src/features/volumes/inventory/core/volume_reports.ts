/** Stores a node's report of its volumes and folders in the table `volume`. */
import type { Task } from "@/src/model/tasks/task.ts";
import { dataNames, isDataName, isUnlisted } from "@/src/model/data/task_data.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import { MAX_VOLUMES, type NodeData, type Volume } from "@/src/model/data/volume.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { unheardNodes } from "@/src/core/data/waits/unheard_nodes.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { saveVolume } from "@/src/core/control/volume_places.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { withObservedPlace } from "./observed_place.ts";
import type { Observation } from "./observation.ts";
import { formerNodeIds, withRejoinedPlace } from "./rejoined_machines.ts";
import { withRunningUsers } from "./running_users.ts";

/** With this many volumes and folders of one node, only those that its tasks use are added. */
const MAX_PER_NODE = 1_000;

/**
 * A node's report. `exact` describes each volume and the `folders` that were asked about. Without
 * it, `volumes` only names those that are in use or not empty. With `keepsOthers`, a name that the
 * report omits does not count as missing. `asked` is the store's state when the node was asked: the
 * `index` of the log, and the time of the last use (`usedAt`) of each of the node's volumes.
 */
type Report = ControlArgs<"volume.report">;

/** Records which data a node has, and which slots use it. */
export function reportVolumes(
  { tx, nowMs }: Pick<ControlContext, "tx" | "nowMs">,
  report: Report,
): null {
  const { nodeId } = report;
  if (!tx.get("node", nodeId)) return null;
  const reported = reportedByName(report);
  // The tasks that a restored cluster counts as running may have ended long ago.
  const isRestored = unheardNodes(tx).length > 0;
  // A machine that has left and joined again takes over the places of its former node ids.
  const formerIds = formerNodeIds(tx, nodeId, reported);
  const mounts = mountsByName(tx, nodeId);
  const storedNames = namesStoredOn(tx, [nodeId, ...formerIds]);
  for (const name of namesToUpdate(storedNames, reported, mounts)) {
    const data = reported.get(name);
    if (!isCoveredBy(report, name, data)) continue;
    const stored = tx.get("volume", name);
    if (stored && reportMayBeOutdated(stored, nodeId, report.asked)) continue;
    if (!stored && tx.count("volume") >= MAX_VOLUMES) continue;
    // A node also lists data that it lacks, to report that loss as a `flaw`. Such an entry must not
    // create a place.
    if (data?.flaw && !placeOn(stored, nodeId) && data.isEmpty) continue;
    const tasks = (mounts.get(name) ?? []).map(({ task }) => task);
    const observation: Observation = {
      view: tx,
      nowMs,
      nodeId,
      data,
      isExact: !!report.exact,
      tasks,
      isInUse: tasks.some((task) => mayWriteAfter(task, report)),
    };
    const volume = stored ?? { ID: name, Places: [] } as unknown as Volume;
    const rejoined = withRejoinedPlace(volume, formerIds, observation);
    const updated = withObservedPlace(rejoined, observation);
    saveVolume(tx, isRestored ? updated : withRunningUsers(updated, observation));
  }
  return null;
}

function reportedByName({ volumes, exact }: Report): Map<string, NodeData> {
  const entries = exact?.data ?? volumes.map((name) => ({ name, isShared: false, isEmpty: false }));
  return new Map(entries.filter(({ name }) => isDataName(name)).map((data) => [data.name, data]));
}

/** The node's tasks, grouped by the volumes and folders that they mount. */
function mountsByName(view: View, nodeId: string): Map<string, { task: Task }[]> {
  const mounts = [...view.tasksOfNode(nodeId)]
    .flatMap((task) => dataNames(task).map((name) => ({ name, task })));
  return Map.groupBy(mounts, ({ name }) => name);
}

function namesStoredOn(view: View, nodeIds: readonly string[]): string[] {
  return [...view.all("volume")]
    .filter((volume) => nodeIds.some((nodeId) => placeOn(volume, nodeId)))
    .map(({ ID }) => ID);
}

/** The stored names, the reported names that tasks mount, and others up to {@link MAX_PER_NODE}. */
function namesToUpdate(
  storedNames: readonly string[],
  reported: ReadonlyMap<string, NodeData>,
  mounts: ReadonlyMap<string, unknown>,
): Set<string> {
  const withinLimit = [...new Set([...storedNames, ...reported.keys()])].slice(0, MAX_PER_NODE);
  const mounted = [...mounts.keys()].filter((name) => reported.has(name));
  return new Set([...withinLimit, ...storedNames, ...mounted]);
}

/** Whether the report says anything about this name, if only that the node lacks the data. */
function isCoveredBy(report: Report, name: string, data: NodeData | undefined): boolean {
  // A node describes folders and anonymous volumes only if the leader has named them.
  if (isUnlisted(name) && !report.exact?.folders.includes(name)) return false;
  return data !== undefined || !report.keepsOthers;
}

/** Whether the task may have written to its data, or may still do so, after the node was asked. */
function mayWriteAfter(task: Task, { asked }: Report): boolean {
  return !isTerminal(task.Status.State) || task.Version.Index > (asked?.index ?? Infinity);
}

/**
 * Whether the node's answer about this volume may be outdated. That is so while a job has stopped
 * the tasks or a failover is putting a copy in place. It is also so if the place has been added,
 * removed or used anew since the node was `asked`, as by a move or a restore.
 */
export function reportMayBeOutdated(
  volume: Volume,
  nodeId: string,
  asked: Report["asked"],
): boolean {
  const place = placeOn(volume, nodeId);
  if (reservationOf(volume)?.Stops || place?.Adopting) return true;
  if (!asked) return false;
  // Each of the two is undefined without a place, and empty for a place that no task has used.
  const usedAtThen = Object.hasOwn(asked.usedAt, volume.ID) ? asked.usedAt[volume.ID] : undefined;
  const usedAtNow = place && (place.UsedAt ?? "");
  return usedAtThen !== usedAtNow;
}

/**
 * Records that the nodes were asked for the data of these pending tasks, which the scheduler waits
 * for. `DataLook` is the index of the log at the time of that question.
 */
export function recordNodesAsked(
  { tx }: ControlContext,
  { taskIds, index }: ControlArgs<"volume.looked">,
): null {
  for (const id of taskIds) {
    const task = tx.get("task", id);
    if (task?.Status.State === "pending") tx.update("task", { ...task, DataLook: index });
  }
  return null;
}
