/**
 * Works out when the next standby copy starts, and how old the present one can get. The leader,
 * `fleet status` and the list of problems all ask here, so the promise follows the schedule.
 */
import type { CopyStretch } from "../../../model/data/copy_stretch.ts";
import type { CopyCost, CopyPlan, Volume } from "../../../model/data/volume.ts";
import { MIN_EVERY_MS } from "../../../model/stacks/standby.ts";
import type { View } from "../../../model/view.ts";
import type { CopiedSet } from "../failover/copied_sets.ts";
import { mayBeReplaced } from "../jobs/reservation.ts";

/** The fractions of the time that copies may take, with an interval of a minute or more. */
const MAX_FROZEN_FRACTION = 0.03;
const MAX_WORK_FRACTION = 0.1;
/** A person who chooses a shorter interval than this allows a larger share, in proportion. */
const FRACTION_PERIOD_MS = 60_000;
/** The promise allows a copy to be half an interval late, within these limits. */
const MIN_SLACK_MS = 10_000;
const MAX_SLACK_MS = 30_000;

/** What early copies may write to one machine. That is 9 TiB in five years, for an SD card. */
const MAX_WEAR_BYTES_PER_MS = 5 * 1024 ** 3 / (24 * 3_600_000);
/** Early copies are under way for at most this fraction of the time, even on a slow link. */
const MAX_LINK_FRACTION = 0.5;
/** Any copy writes its notes and an entry of the managers' log, and calls both nodes. */
const BASE_BYTES = 64 * 1024;
const BASE_WORK_MS = 100;
/** A node keeps two trees of a copy, and writes each change to both. */
const TREES = 2;
/** Early intervals are multiples of this, so that the promise does not change with each copy. */
const INTERVAL_STEP_MS = 5_000;

const NO_COST: CopyCost = { TookMs: 0, AgeMs: 0, FrozenMs: 0, WorkMs: 0 };

/** `startAgeMs`, `arrivalAgeMs` and `limitMs` count from the time of the present copy's data. */
export interface CopyPace {
  /** The time between two copies: the chosen interval, or a longer one. */
  readonly everyMs: number;
  /** When the next copy starts. */
  readonly startAgeMs: number;
  /** When the next copy should arrive. */
  readonly arrivalAgeMs: number;
  /** An older copy is late. */
  readonly limitMs: number;
  /** The most that a failover loses while the copy is not late. */
  readonly lossMs: number;
  /** Set for idle data. Until this age, a copy starts only if the data has changed. */
  readonly idleAgeMs?: number;
  /** Set if the next copy cannot arrive within the chosen interval. */
  readonly stretch?: CopyStretch;
}

/** The pace of the set's copies on a node. All its volumes store the same costs. */
export function paceOfSet(view: View, set: CopiedSet, nodeId: string): CopyPace {
  const volume = view.get("volume", set.names[0]!);
  const { costs, targetCount } = loadOf(volume, set, nodeId);
  const usual = copyPace(set.plan.EveryMs, costs, targetCount);
  const [last] = costs;
  if (!set.plan.IsEager || usual.stretch || last?.SentBytes === undefined) return usual;
  // Nothing watches idle data while a job has it.
  if (last.IsIdle && mayBeReplaced(volume)) return usual;
  const everyMs = earlyIntervalMs(last, { targetCount, setCount: setsCopiedTo(view, nodeId) });
  if (everyMs >= usual.everyMs) return usual;
  // No person has asked for the early pace, so nobody is told that a copy takes longer.
  const { stretch: _, ...early } = copyPace(everyMs, costs, targetCount);
  if (early.limitMs >= usual.limitMs) return usual;
  // The time of an idle copy is stored as rarely as ever, because that writes to the managers' disks.
  return last.IsIdle ? { ...early, limitMs: usual.limitMs, idleAgeMs: usual.startAgeMs } : early;
}

/** The pace that the plan asks for, without early copies. */
export function paceOfVolume(volume: Volume | undefined, source: Source, nodeId: string): CopyPace {
  const { costs, targetCount } = loadOf(volume, source, nodeId);
  return copyPace(source.plan.EveryMs, costs, targetCount);
}

interface Source {
  readonly from: string;
  readonly plan: CopyPlan;
}

/**
 * The shortest interval after a copy that keeps the budgets of freeze, work and wear.
 * @param setCount how many sets share the budgets of the copy's node
 */
function earlyIntervalMs(
  { FrozenMs, WorkMs, TookMs, SentBytes = 0, IsIdle }: CopyCost,
  { targetCount, setCount }: { readonly targetCount: number; readonly setCount: number },
): number {
  const writtenBytes = IsIdle ? 0 : BASE_BYTES + TREES * SentBytes;
  const restMs = Math.max(
    targetCount * FrozenMs / MAX_FROZEN_FRACTION,
    targetCount * setCount * (BASE_WORK_MS + WorkMs) / MAX_WORK_FRACTION,
    setCount * writtenBytes / MAX_WEAR_BYTES_PER_MS,
    TookMs / MAX_LINK_FRACTION,
  );
  const steps = Math.ceil(restMs / INTERVAL_STEP_MS);
  return Math.max(MIN_EVERY_MS, steps * INTERVAL_STEP_MS);
}

/** The copies of one set have the same time. */
function setsCopiedTo(view: View, nodeId: string): number {
  const copies = [...view.all("volume")].flatMap(({ Copies = [] }) => Copies);
  return new Set(copies.filter(({ NodeID }) => NodeID === nodeId).map(({ At }) => At)).size;
}

function loadOf(
  volume: Volume | undefined,
  { from, plan }: Source,
  nodeId: string,
): { costs: readonly CopyCost[]; targetCount: number } {
  const copies = volume?.Copies?.filter(({ From }) => From === from) ?? [];
  const costs = copies.find(({ NodeID }) => NodeID === nodeId)?.Costs ?? [];
  const targetCount = Math.max(1, Math.min(copies.length, plan.Count - 1));
  return { costs, targetCount };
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
  const pace = { everyMs, startAgeMs, arrivalAgeMs, limitMs, lossMs: limitMs };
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
  const scale = targetCount * Math.min(1, chosenMs / FRACTION_PERIOD_MS);
  const forFreezeMs = Math.round(scale * frozenMs / MAX_FROZEN_FRACTION);
  const forWorkMs = Math.round(scale * workMs / MAX_WORK_FRACTION);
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
