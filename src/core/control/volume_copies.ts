import { FleetError } from "../../base/errors.ts";
import { timeMs, timeText } from "../../model/meta.ts";
import type { CopyPlan, VolumePlace } from "../../model/volume.ts";
import { nameOfNode } from "../volumes/reasons.ts";
import type { ControlContext } from "./context.ts";
import type { ControlArgs } from "./methods.ts";
import { backupsFollow, findVolume, isAway, runningUsers, storedSentence } from "./volumes.ts";

const MAX_COPIES = 5;
/**
 * After a service starts from a standby copy of its volume, users see a warning for at least this
 * long.
 */
const TOLD_MS = 24 * 60 * 60_000;
/**
 * The minimum interval between updates of a standby copy. With a shorter interval, copying might
 * run nonstop.
 */
const MIN_EVERY_MS = 60_000;

/**
 * Changes a volume's plan for standby copies. `plan.Count` includes the original data, so 1 means
 * that no copies are made.
 * @throws FleetError invalid, not-found
 */
export function planCopies(
  { tx }: ControlContext,
  { name, plan }: ControlArgs<"volume.update">,
): null {
  const { CopyPlan: old, CopyProblem: _, ...volume } = findVolume(tx, name);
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
  if (next.EveryMs < MIN_EVERY_MS) throw new FleetError("invalid", "every: at least 1m");
  if (next.TakeOverMs < 0) throw new FleetError("invalid", "take-over: a duration, or 0 for never");
  tx.update("volume", { ...volume, ...(next.Count > 1 ? { CopyPlan: next } : {}) });
  return null;
}

/**
 * Records a completed copy, or why the copy failed. If `lost` names a node, drops the record of
 * that node's copy.
 */
export function recordCopy(
  { tx, nowMs }: ControlContext,
  { name, copy, problem, lost }: ControlArgs<"volume.copied">,
): null {
  const found = tx.get("volume", name);
  if (!found) return null;
  const { CopyProblem: _, ...volume } = found;
  const others = (volume.Copies ?? []).filter(({ NodeID }) =>
    NodeID !== copy?.NodeID && NodeID !== lost
  );
  const Places = copy
    ? volume.Places.map((place) => {
      const { FromCopy: _, ...rest } = place;
      const isKnown = nowMs - timeMs(place.UsedAt) > TOLD_MS;
      return place.NodeID === copy.From && isKnown ? rest : place;
    })
    : volume.Places;
  tx.update("volume", {
    ...volume,
    Places,
    Copies: copy ? [...others, copy] : others,
    ...(problem === undefined ? {} : { CopyProblem: storedSentence(problem) }),
  });
  return null;
}

/**
 * Switches tasks over to a standby copy after the node with the original data is lost. The original
 * data is not deleted, but is treated as older than the copy.
 * @throws FleetError not-found, or conflict if the lost node is back
 */
export function takeOver(
  { tx, nowMs }: ControlContext,
  { name, nodeId }: ControlArgs<"volume.take-over">,
): null {
  const volume = findVolume(tx, name);
  const copy = volume.Copies?.find(({ NodeID }) => NodeID === nodeId);
  if (!copy) throw new FleetError("not-found", `${nameOfNode(tx, nodeId)} has no copy of ${name}`);
  if (runningUsers(tx, copy.From).has(name) && !isAway(tx, copy.From)) {
    throw new FleetError(
      "conflict",
      `${nameOfNode(tx, copy.From)} is back, and its tasks use the data`,
    );
  }
  const source = volume.Places.find(({ NodeID }) => NodeID === copy.From);
  const LostAt = tx.get("node", copy.From)?.DownSince;
  const place: VolumePlace = {
    NodeID: nodeId,
    UsedAt: timeText(Math.max(nowMs, timeMs(source?.UsedAt) + 1)),
    Users: (source?.Users ?? []).map((user) => ({ ...user, At: timeText(nowMs) })),
    FromCopy: { At: copy.At, ...(LostAt === undefined ? {} : { LostAt }) },
  };
  tx.update("volume", {
    ...volume,
    ...backupsFollow(volume, copy.From, nodeId),
    Places: [
      ...volume.Places.filter(({ NodeID }) => NodeID !== nodeId && tx.get("node", NodeID)),
      place,
    ],
    Copies: volume.Copies!.filter(({ NodeID }) => NodeID !== nodeId),
  });
  return null;
}
