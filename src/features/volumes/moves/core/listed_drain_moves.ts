/** Tells clients which data a drain of a node takes along, and how each of these moves stands. */
import { dataLeavingWithDrain } from "@/src/core/data/jobs/drain_moves.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { outsideWarnings } from "@/src/core/data/location/outside_containers.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { stacksThatMayMove, stuckMoveOf } from "@/src/model/stacks/stuck_move.ts";
import type { View } from "@/src/model/view.ts";
import type { DrainMove, ListedVolume } from "../../inventory/volume_list.model.ts";
import { planDrainMove } from "./own_move_plans.ts";
import { isGivenUp } from "./stuck_moves.ts";
import { reservedMove } from "@/src/core/data/jobs/reservation.ts";

/** Adds `DrainMove` to the rows of the data that a drain of the node moves by itself. */
export function withDrainMoves(
  view: View,
  rows: readonly ListedVolume[],
  { nodeId, nowMs }: { readonly nodeId: string; readonly nowMs: number },
): readonly ListedVolume[] {
  // A node that is down can send no data.
  const node = view.get("node", nodeId);
  if (!node || node.Status.State === "down") return rows;
  const byName = new Map<string, DrainMove>();
  for (const stack of stacksThatMayMove(view)) {
    const names = dataLeavingWithDrain(view, stack, nodeId);
    if (names.length === 0) continue;
    const move = drainMoveOf(view, stack, { names, nodeId, nowMs });
    for (const name of names) byName.set(name, move);
  }
  return rows.map((row) => {
    const DrainMove = row.NodeID === nodeId ? byName.get(row.Name) : undefined;
    return DrainMove ? { ...row, DrainMove } : row;
  });
}

interface LeavingData {
  readonly names: readonly string[];
  readonly nodeId: string;
  readonly nowMs: number;
}

function drainMoveOf(view: View, Stack: string, { names, nodeId, nowMs }: LeavingData): DrainMove {
  const running = names.map((name) => reservedMove(view.get("volume", name))).find(Boolean);
  if (running) return { Stack, State: "moves", To: nameOfNode(view, running.To) };
  // The record of earlier tries. Without `Failures` they were only refused, which is asked anew.
  const stuck = stuckMoveOf(view, Stack);
  const failed = stuck?.Cause === "drain" && stuck.Failures > 0 ? stuck : undefined;
  if (failed && isGivenUp(failed)) return { Stack, State: "stays", Problem: failed.Problem };
  // The plan is only a trial, and nobody stores it.
  const plan = planDrainMove({ view, nowMs, newId: () => "trial" }, Stack, nodeId);
  if (plan.kind === "refused") return { Stack, State: "stays", Problem: plan.problem };
  if (failed) return { Stack, State: "retries", Problem: failed.Problem };
  if (plan.kind === "busy") return { Stack, State: "waits" };
  const To = nodeName(plan.to);
  const Warnings = outsideWarnings(view, Stack, To);
  return { Stack, State: "moves", To, ...(Warnings.length > 0 && { Warnings }) };
}
