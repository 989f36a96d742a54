/**
 * Works out when the next standby copy starts, and how old the present one can get. The leader,
 * `fleet status` and the list of problems all ask here, so the promise follows the schedule.
 */
import type { CopyStretch } from "../../../model/data/copy_stretch.ts";
import type { CopyCost, CopyPlan, Volume } from "../../../model/data/volume.ts";
import type { View } from "../../../model/view.ts";
import type { CopiedSet } from "../failover/copied_sets.ts";

/** The shares of the time that copies may take, with an interval of a minute or more. */
const MAX_FROZEN_SHARE = 0.03;
const MAX_WORK_SHARE = 0.1;
/** A person who chooses a shorter interval than this allows a larger share, in proportion. */
const SHARE_PERIOD_MS = 60_000;
/** The promise allows a copy to be half an interval late, within these limits. */
const MIN_SLACK_MS = 10_000;
const MAX_SLACK_MS = 30_000;

const NO_COST: CopyCost = { TookMs: 0, AgeMs: 0, FrozenMs: 0, WorkMs: 0 };

/** `startAgeMs`, `arrivalAgeMs` and `limitMs` count from the time of the present copy's data. */
export interface CopyPace {
  /** The time between two copies: the chosen interval, or a longer one. */
  readonly everyMs: number;
  /** When the next copy starts. */
  readonly startAgeMs: number;
  /** When the next copy should arrive. */
  readonly arrivalAgeMs: number;
  /** The most that a failover loses. An older copy is late. */
  readonly limitMs: number;
  /** Set if the next copy cannot arrive within the chosen interval. */
  readonly stretch?: CopyStretch;
}

/** The pace of the set's copies on a node. All its volumes store the same costs. */
export const paceOfSet = (view: View, set: CopiedSet, nodeId: string): CopyPace =>
  paceOfVolume(view.get("volume", set.names[0]!), set, nodeId);

export function paceOfVolume(
  volume: Volume | undefined,
  { from, plan }: { readonly from: string; readonly plan: CopyPlan },
  nodeId: string,
): CopyPace {
  const copies = volume?.Copies?.filter(({ From }) => From === from) ?? [];
  const costs = copies.find(({ NodeID }) => NodeID === nodeId)?.Costs ?? [];
  const targetCount = Math.max(1, Math.min(copies.length, plan.Count - 1));
  return copyPace(plan.EveryMs, costs, targetCount);
}

/**
 * @param costs of the last two copies, newest first
 * @param targetCount how many nodes get a copy. Each copy freezes the app anew.
 */
function copyPace(
  chosenMs: number,
  [last = NO_COST, before = NO_COST]: readonly CopyCost[],
  targetCount: number = 1,
): CopyPace {
  const tookMs = Math.max(last.TookMs, before.TookMs);
  // One upload must not stretch the interval, so only work that repeats counts.
  const workMs = Math.min(last.WorkMs, before.WorkMs);
  const rest = restAfter(chosenMs, { frozenMs: last.FrozenMs, workMs }, targetCount);

  const lastStartAgeMs = last.AgeMs - last.TookMs;
  const startAgeMs = Math.max(chosenMs - tookMs, lastStartAgeMs + rest.EveryMs, last.AgeMs);
  const arrivalAgeMs = startAgeMs + tookMs;
  const everyMs = Math.max(chosenMs, rest.EveryMs, tookMs);
  const limitMs = arrivalAgeMs + slackMs(chosenMs, tookMs);
  const pace = { everyMs, startAgeMs, arrivalAgeMs, limitMs };
  if (rest.EveryMs > Math.max(chosenMs, tookMs)) return { ...pace, stretch: rest };
  if (arrivalAgeMs <= chosenMs) return pace;
  return { ...pace, stretch: { Cause: "duration", CostMs: tookMs, EveryMs: everyMs } };
}

/** The shortest time from one start to the next that keeps both shares, and the cost that sets it. */
function restAfter(
  chosenMs: number,
  { frozenMs, workMs }: { readonly frozenMs: number; readonly workMs: number },
  targetCount: number,
): CopyStretch {
  const scale = targetCount * Math.min(1, chosenMs / SHARE_PERIOD_MS);
  const forFreezeMs = Math.round(scale * frozenMs / MAX_FROZEN_SHARE);
  const forWorkMs = Math.round(scale * workMs / MAX_WORK_SHARE);
  return forFreezeMs >= forWorkMs
    ? { Cause: "freeze", CostMs: frozenMs, EveryMs: forFreezeMs }
    : { Cause: "work", CostMs: workMs, EveryMs: forWorkMs };
}

/** The duration of a long copy varies by more than the usual slack, so it may grow by half. */
function slackMs(chosenMs: number, tookMs: number): number {
  const usualMs = Math.min(Math.max(chosenMs / 2, MIN_SLACK_MS), MAX_SLACK_MS);
  return Math.round(Math.max(usualMs, tookMs / 2));
}

/**
 * The costs to store with a new copy. A first copy sends all data, which says nothing about the
 * next one. So only its end counts, from the freeze on.
 * @param earlier the costs of the copy that it replaces; undefined for a first copy
 */
export function costsAfter(cost: CopyCost, earlier: readonly CopyCost[] | undefined): CopyCost[] {
  if (!earlier) return [{ ...cost, TookMs: cost.AgeMs, WorkMs: 0 }];
  return [cost, ...earlier.slice(0, 1)];
}
