/**
 * The control methods that record standby copies in the store: a volume's plan for copies, and each
 * finished copy.
 */
import { FleetError } from "@/src/base/errors.ts";
import { clockStepsMs, steppedTime, timeAfterSteps } from "@/src/model/cluster/clock_steps.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { CopyLosses } from "@/src/model/data/data_loss.ts";
import type { CopyPlan, Volume, VolumeCopy, VolumePlace } from "@/src/model/data/volume.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { saveVolume } from "@/src/core/control/volume_places.ts";
import { findVolume, storedSentence } from "../../inventory/core/volume_records.ts";
import { checkCopyTimes } from "@/src/model/stacks/standby.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { appsCovering } from "@/src/core/data/standby/covered_data.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { MAX_FAILED_COPIES } from "@/src/model/data/planned_stop.ts";
import { COPY_WARNING_MS } from "./failover_problems.ts";

const MAX_COPIES = 5;

/**
 * Changes a volume's plan for standby copies. `plan.Count` includes the original data, so 1 means
 * that no copies are made.
 * @throws FleetError invalid, not-found, conflict, unavailable
 */
export function planCopies(
  { tx }: ControlContext,
  { name, plan }: ControlArgs<"volume.update">,
): null {
  const { CopyPlan: old, CopyProblem: _, CopyLacksRoom: __, ...volume } = findVolume(tx, name);
  const [app] = volume.Places.flatMap(({ NodeID }) => appsCovering(tx, volume, NodeID));
  if (app !== undefined) {
    throw new FleetError(
      "conflict",
      `the standby of ${app} copies ${dataTitle(name)}: change it with fleet stack standby ${app}`,
    );
  }
  const next: CopyPlan = {
    Count: old?.Count ?? 1,
    EveryMs: old?.EveryMs ?? 5 * 60_000,
    TakeOverMs: old?.TakeOverMs ?? 10 * 60_000,
    ...plan,
  };
  if (next.Count < 1 || next.Count > MAX_COPIES) {
    throw new FleetError(
      "invalid",
      `copies: a number from 1 (only the data itself) to ${MAX_COPIES}`,
    );
  }
  checkCopyTimes(next);
  tx.update("volume", { ...volume, ...(next.Count > 1 ? { CopyPlan: next } : {}) });
  return null;
}

/**
 * Records a completed copy, or why the copy failed. If `lost` names a node, drops the record of
 * that node's copy. `others` maps the names that were copied together with `name` to their sizes.
 * `settled` names the data whose tasks had stopped before the copy, with the stop's `SettledAt`.
 */
export function recordCopy(
  { tx, nowMs }: ControlContext,
  args: ControlArgs<"volume.copied">,
): null {
  const copy = args.copy && notAfter(afterSteps(tx, args.copy, args.stepsMs), nowMs);
  const { name, problem, lacksRoom, failedLastFrom, lost, others = {}, settled = {} } = args;
  const losses = args.losses ?? [];
  const sizes: [string, number][] = [[name, copy?.Bytes ?? 0], ...Object.entries(others)];
  for (const [volumeName, Bytes] of sizes) {
    const found = tx.get("volume", volumeName);
    if (!found) continue;
    const { CopyProblem: _, CopyLacksRoom: __, ...volume } = found;
    const otherCopies = (volume.Copies ?? [])
      .filter(({ NodeID }) => NodeID !== copy?.NodeID && NodeID !== lost);
    saveVolume(tx, {
      ...volume,
      Places: volume.Places.map((place) =>
        place.NodeID === copy?.From
          ? withLastCopy(withoutExpiredWarning(place, nowMs), copy.NodeID, settled[volumeName])
          : withFailedCopy(place, failedLastFrom)
      ),
      Copies: copy
        ? [...otherCopies, { ...copy, Bytes, ...lossOf(volumeName, losses) }]
        : otherCopies,
      ...(problem === undefined ? {} : { CopyProblem: storedSentence(problem) }),
      ...(lacksRoom && { CopyLacksRoom: true }),
    });
  }
  return null;
}

/** Stores what a node has said of its copies. */
export function correctCopies(
  { tx }: ControlContext,
  args: ControlArgs<"volume.copies-checked">,
): null {
  for (const volume of correctedVolumes(tx, args)) saveVolume(tx, volume);
  return null;
}

/** Records that a person gives up the last good copy `name@goodAt` on the node. */
export function acceptLoss(
  { tx }: ControlContext,
  { name, nodeId, goodAt }: ControlArgs<"volume.loss-accepted">,
): null {
  const volume = findVolume(tx, name);
  const Places = volume.Places.map((place) => {
    const { Lost, ...rest } = place;
    return Lost?.NodeID === nodeId && Lost.GoodAt === goodAt ? rest : place;
  });
  saveVolume(tx, { ...volume, Places });
  return null;
}

/** The records that the node contradicts, without the copies that are gone and with its losses. */
export function correctedVolumes(
  view: View,
  { nodeId, states }: ControlArgs<"volume.copies-checked">,
): Volume[] {
  return states.Copies.flatMap(({ Name, At }) => {
    const volume = view.get("volume", Name);
    const copy = volume?.Copies?.find(({ NodeID }) => NodeID === nodeId);
    // A failover takes the copy out of its place, and ends the record itself.
    if (!volume || !copy || placeOn(volume, nodeId)?.Adopting) return [];
    const others = volume.Copies!.filter((other) => other !== copy);
    if (At === undefined) return [{ ...volume, Copies: others }];
    const { Lost: stored, ...rest } = copy;
    const found = lossOf(Name, states.Lost);
    if (found.Lost?.GoodAt === stored?.GoodAt) return [];
    return [{ ...volume, Copies: [...others, { ...rest, ...found }] }];
  });
}

function lossOf(name: string, losses: CopyLosses): Pick<VolumeCopy, "Lost"> {
  const loss = losses.find(({ Name }) => Name === name);
  return loss ? { Lost: { Kind: loss.Kind, GoodAt: loss.GoodAt } } : {};
}

/** A step of the clock has moved the stored copies, but not one that was running. */
function afterSteps(view: View, copy: VolumeCopy, stepsMs = clockStepsMs(view)): VolumeCopy {
  return { ...copy, At: timeAfterSteps(view, { At: copy.At, stepsMs }) };
}

/** A copy's time is in the future if the clock was set back meanwhile, and no step was stored. */
const notAfter = (copy: VolumeCopy, nowMs: number): VolumeCopy =>
  timeMs(copy.At) > nowMs ? { ...copy, At: timeText(nowMs) } : copy;

/** Keeps the ages of all copies as they were, when the cluster's time steps. */
export function stepCopyTimes(tx: ControlContext["tx"], stepMs: number): void {
  for (const volume of [...tx.all("volume")]) {
    if (!volume.Copies?.length) continue;
    const Copies = volume.Copies.map((copy) => ({ ...copy, At: steppedTime(copy.At, stepMs) }));
    tx.update("volume", { ...volume, Copies });
  }
}

/** Notes the node's last copy of stopped data, unless a task could start during that copy. */
function withLastCopy(
  place: VolumePlace,
  nodeId: string,
  settledAt: string | undefined,
): VolumePlace {
  const { Stop } = place;
  if (settledAt === undefined || Stop?.SettledAt !== settledAt) return place;
  return { ...place, Stop: { ...Stop, CopiedTo: [...new Set([...Stop.CopiedTo ?? [], nodeId])] } };
}

/** Counts a failed last copy from the node `from`, so that its shutdown stops waiting. */
function withFailedCopy(place: VolumePlace, from: string | undefined): VolumePlace {
  const { NodeID, Stop } = place;
  if (NodeID !== from || Stop?.SettledAt === undefined) return place;
  const FailedCopies = Math.min((Stop.FailedCopies ?? 0) + 1, MAX_FAILED_COPIES);
  return { ...place, Stop: { ...Stop, FailedCopies } };
}

/** Drops the note that the data came from a copy, once users have had time to see it. */
function withoutExpiredWarning(place: VolumePlace, nowMs: number): VolumePlace {
  const { FromCopy: _, ...withoutWarning } = place;
  return nowMs - timeMs(place.UsedAt) > COPY_WARNING_MS ? withoutWarning : place;
}
