/**
 * Decides where a task with data starts. Every task of a replicated service or job gets its node
 * here, whether a restart, an update, a drain or a lost node has caused it.
 */
import type { Task } from "../../model/tasks/task.ts";
import { dataNames, dataTitle, isScratch } from "../../model/data/task_data.ts";
import type { View } from "../../model/view.ts";
import type { VolumePlace } from "../../model/data/volume.ts";
import type { Wait } from "../../model/tasks/wait.ts";
import { waitsForRecovery } from "../data/waits/awaited_after_loss.ts";
import { restoredNext } from "../data/jobs/backup_state.ts";
import { stackSettlesMs } from "../data/location/bundle.ts";
import { isCommonDatabase } from "../data/location/common_data.ts";
import { isOnlyCopied, placeOn, twinsOf } from "../data/location/places.ts";
import { awaitsNodeReports } from "../data/location/nodes_to_ask.ts";
import {
  explainVolumesApart,
  waitsForData,
  waitsForLostPart,
  waitsForSibling,
  waitsForWork,
} from "../data/waits/reasons.ts";
import { lostPartBeside } from "../data/failover/lost_parts.ts";
import { volumeOffLimits } from "../data/jobs/switching.ts";
import { dataOf, neededNames, staysWithData, type TaskData } from "../data/location/task_data.ts";
import { unheardNodes, waitsForUnheard } from "../data/waits/unheard_nodes.ts";
import { MAX_RECORDED_SLOT } from "../data/location/uses.ts";
import { foundData, mayStartWithout, type Whereabouts } from "../data/location/whereabouts.ts";
import { mayJoin, siblingsOf } from "../data/location/siblings.ts";
import type { Placed } from "./group.ts";
import { type Pass, type Taken, withNewData } from "./new_data.ts";

/** The task waits for a moment, and needs no reason. A change or `untilMs` ends the wait. */
export interface Later {
  readonly untilMs: number;
}

/** Places a task on the node that holds its data. Returns the reason if the task has to wait. */
export function placeWithData(task: Task, pass: Pass): Placed | Later | Wait {
  const { view, group } = pass;
  const originals = task.Originals?.Files.flatMap(({ Source }) => view.get("volume", Source) ?? []);
  const awaitedFile = originals && waitsForRecovery(view, task, originals);
  if (awaitedFile) return awaitedFile;
  if (!task.Spec.ContainerSpec?.Mounts?.length) return group.place(task);
  const busy = busyData(view, task);
  if (busy !== undefined) return busy;
  if (task.Slot === undefined) return lostOnOwnNode(task, pass) ?? group.place(task);
  if (awaitsNodeReports(view, task)) return { untilMs: Infinity };
  const placed = chosenPlace(task, pass);
  if ("Kind" in placed || "untilMs" in placed) return placed;
  // Even a new replica, which has no data yet, must wait while the volume on its chosen node is
  // being moved, backed up or restored.
  return busyData(view, { ...task, NodeID: placed.info.node.ID }) ?? placed;
}

/** A task of a global service has its node from the start, and waits for its data there. */
function lostOnOwnNode(task: Task, { view, nowMs }: Pass): Wait | undefined {
  const nodeId = task.NodeID ?? "";
  const name = neededNames(view, task)
    .find((name) => placeOn(view.get("volume", name), nodeId)?.GoneAt);
  return name ? waitsForData(view, task, { name, nodeId, refusal: "" }, nowMs) : undefined;
}

function busyData(view: View, task: Task): Wait | undefined {
  const unheard = dataNames(task).length > 0 ? unheardNodes(view, task) : [];
  if (unheard.length > 0) return waitsForUnheard(unheard);
  const volumes = dataNames(task).flatMap((name) => view.get("volume", name) ?? []);
  const busy = volumeOffLimits(view, task) ?? restoredNext(volumes);
  if (busy) return waitsForWork(view, busy);
  const lostPart = lostPartBeside(view, task);
  if (lostPart !== undefined) return waitsForLostPart(lostPart);
  const awaited = waitsForRecovery(view, task, volumes);
  if (awaited) return awaited;
  const gone = volumes.find(isOnlyCopied);
  return gone &&
    {
      Kind: "data-busy",
      Problem: `waits for the copy of ${dataTitle(gone.ID)}, whose data is gone`,
    };
}

export function chosenPlace(task: Task, pass: Pass): Placed | Later | Wait {
  const { view, claims, nowMs } = pass;
  const all = dataOf(view, task);
  const found = foundData(view, task, (name) => claims.get(name));
  const taken = takenPlaces(task, all, pass);
  const needed = found.filter(({ data }) => data.counts);
  const [first] = needed;
  if (first) {
    const there = besideData(task, needed, taken, pass);
    if (!("Kind" in there) || !mayStartWithout(view, task, needed)) return there;
  } else if (all.some(({ counts }) => counts)) {
    const untilMs = stackSettlesMs(view, task, nowMs);
    if (untilMs > 0) return { untilMs };
  }
  const preferred = found.flatMap(({ places }) => places.map(idOf));
  return withNewData(task, { preferred, taken, hasOwn: first?.kind === "own" }, pass);
}

const idOf = ({ NodeID }: VolumePlace) => NodeID;

function takenPlaces(task: Task, all: readonly TaskData[], { view, claims }: Pass): Taken {
  if (task.Slot! > MAX_RECORDED_SLOT) return new Map();
  const taken = all
    .filter((data) => data.counts && (!data.isCommon || isCommonDatabase(view, task, data)))
    .flatMap(({ name }) => claims.get(name) ?? []).flatMap((volume) =>
      volume.Places.filter((place) => !place.Shared && siblingsOf(task, place).length > 0)
        .flatMap((place) => twinsOf(volume, place).map((twin) => ({ volume, place, twin })))
    );
  return Map.groupBy(taken, ({ twin }) => twin.NodeID);
}

/** Places the task on a node that has all of the data in `needed`. */
function besideData(
  task: Task,
  needed: readonly Whereabouts[],
  taken: Taken,
  pass: Pass,
): Placed | Wait {
  const { view, group, nowMs } = pass;
  const [first, ...others] = needed as [Whereabouts, ...Whereabouts[]];
  const has = ({ places }: Whereabouts, id: string) => places.some((place) => idOf(place) === id);
  const common = first.places.map(idOf).filter((id) => others.every((other) => has(other, id)));
  if (common.length === 0) {
    const [home] = first.places.map(idOf) as [string];
    const other = others.find((each) => !has(each, home))!;
    // Under `anywhere`, the task keeps at least the data that it used last.
    if (!staysWithData(view, task)) return besideData(task, [first], taken, pass);
    return explainVolumesApart(view, task, [first, other], nowMs);
  }
  const goneOn = (id: string) =>
    needed.find(({ data, places }) =>
      !isScratch(data) && places.some((place) => idOf(place) === id && place.GoneAt)
    );
  const tie = needed.some(({ data }) => data.isCommon) ? "common" : "none";
  const barredOn = (id: string) =>
    first.kind === "own"
      ? undefined
      : taken.get(id)?.find((each) => !mayJoin(view, task, each, tie));
  const usable = common.filter((id) => !goneOn(id) && !barredOn(id));
  if (needed.every(({ kind }) => kind === "spread")) {
    const placed = group.placeWhere(task, ({ ID }) => usable.includes(ID));
    if (placed) return placed;
  }
  let refusal: string | undefined;
  for (const id of usable) {
    const placed = group.place(task, id);
    if (!("Kind" in placed)) return placed;
    refusal ??= placed.Problem;
  }
  const nodeId = usable[0] ?? common[0]!;
  const barred = barredOn(nodeId);
  if (barred) return waitsForSibling(view, task, barred);
  const { name } = (goneOn(nodeId) ?? first).data;
  return waitsForData(view, task, { name, nodeId, refusal: refusal ?? "" }, nowMs);
}
