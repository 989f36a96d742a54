/**
 * Decides when the leader moves an app by itself: off a drained node if the app has a standby, and
 * back to its home.
 */
import { dataLeavingWithDrain } from "@/src/core/data/jobs/drain_moves.ts";
import { homeStateOf } from "@/src/core/scheduler/homecoming.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { MoveCause } from "@/src/model/data/volume.ts";
import { servicesOfProject } from "@/src/model/relations.ts";
import { stuckMoveOf } from "@/src/model/stacks/stuck_move.ts";
import type { Change, View } from "@/src/model/view.ts";
import { type MovePlan, planDrainMove, type Planning, planReturn } from "./own_move_plans.ts";
import { forgetStuckMove, isGivenUp, nextTryMs, noteRefusal } from "./stuck_moves.ts";

/** How often a move that waits or is refused is planned again. */
const PLAN_EVERY_MS = 5_000;

interface Step {
  /** What the leader stores now. */
  readonly changes: readonly Change[];
  /** When to ask again. If absent, only a change of the store can bring a new step. */
  readonly wakeAtMs?: number;
}

/** A due time that has always passed. */
const AT_ONCE_MS = 0;

interface WantedMove {
  readonly cause: MoveCause;
  readonly dueAtMs: number;
  plan(): MovePlan;
}

/** The changes that bring a stack's own move forward, and when to ask again. */
export function nextOwnMoveStep(planning: Planning, stack: string): Step {
  const { view, nowMs } = planning;
  const wanted = wantedDrainMove(planning, stack) ?? wantedReturn(planning, stack);
  // The record of an earlier try that was refused or has failed.
  const stuck = stuckMoveOf(view, stack);
  const isRecordOutdated = stuck !== undefined && stuck.Cause !== wanted?.cause;
  if (isRecordOutdated) {
    const tx = new Transaction(view, nowMs);
    forgetStuckMove(tx, stack);
    return { changes: tx.changes() };
  }
  if (!wanted || (stuck && isGivenUp(stuck))) return { changes: [] };

  const dueAtMs = Math.max(wanted.dueAtMs, nextTryMs(stuck));
  if (dueAtMs > nowMs) return { changes: [], wakeAtMs: dueAtMs };
  return tryMove(planning, stack, wanted);
}

/** Starts the move if it can start now. Otherwise notes a refusal, and plans again soon. */
function tryMove({ view, nowMs }: Planning, stack: string, wanted: WantedMove): Step {
  const plan = wanted.plan();
  if (plan.kind === "ready") {
    // A refusal is over now, but the count of failures stays until a move succeeds.
    const wasOnlyRefused = stuckMoveOf(view, stack)?.Failures === 0;
    if (wasOnlyRefused) forgetStuckMove(plan.tx, stack);
    return { changes: plan.tx.changes() };
  }
  const tx = new Transaction(view, nowMs);
  if (plan.kind === "refused") noteRefusal(tx, stack, wanted.cause, plan.problem);
  return { changes: tx.changes(), wakeAtMs: nowMs + PLAN_EVERY_MS };
}

function wantedDrainMove(planning: Planning, stack: string): WantedMove | undefined {
  const from = drainedNodeIds(planning.view)
    .find((nodeId) => dataLeavingWithDrain(planning.view, stack, nodeId).length > 0);
  if (from === undefined) return undefined;
  return { cause: "drain", dueAtMs: AT_ONCE_MS, plan: () => planDrainMove(planning, stack, from) };
}

/** A node that is down can send no data, so the rules of failovers decide about its apps. */
function drainedNodeIds(view: View): string[] {
  return [...view.all("node")]
    .filter(({ Spec, Status }) => Spec.Availability === "drain" && Status.State !== "down")
    .map(({ ID }) => ID)
    .sort();
}

function wantedReturn(planning: Planning, stack: string): WantedMove | undefined {
  const { view } = planning;
  const state = homeStateOf(view, stack);
  // After `fleet down`, nothing tells which data the app needs. It returns after the next `up`.
  if (state.kind !== "away" || servicesOfProject(view, stack).length === 0) return undefined;
  const { homecoming, runsOn } = state;
  const home = view.get("node", state.home.id);
  // In all other states, the return waits for the home or for a person.
  const mayReturn = homecoming.kind === "soon" || homecoming.kind === "stuck";
  if (!home || !mayReturn) return undefined;
  return {
    cause: "return",
    dueAtMs: homecoming.kind === "soon" ? homecoming.atMs : AT_ONCE_MS,
    plan: () => planReturn(planning, stack, runsOn.id, home),
  };
}

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    readonly nextOwnMoveStep?: typeof nextOwnMoveStep;
  }
}
