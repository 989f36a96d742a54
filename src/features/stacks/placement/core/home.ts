/** Stores the node on which a project runs, after a move or a deployment. */
import {
  type ArrivalCause,
  arrivedOn,
  causeOfArrival,
  homeNodeOf,
} from "@/src/core/scheduler/away.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { putOn } from "./chosen_nodes.ts";

/**
 * Makes a project run on a node. After a person's move, that node is its home. The mark `Gathers`
 * tells the leader to bring the tasks there.
 * @returns false if the stack gets no home, because it is no project
 */
export function maybeMoveHome(
  tx: Transaction,
  name: string,
  nodeId: string,
  cause: ArrivalCause = "person",
): boolean {
  if (cause === "person") noteChoice(tx, name, nodeId);
  const stack = tx.get("stack", name);
  if (stack?.Rules !== "compose") return false;
  const arrived = arrivedOn(tx, stack.Home, { nodeId, cause, nowMs: tx.nowMs });
  tx.update("stack", { ...stack, Home: { ...arrived, Gathers: true } });
  return true;
}

/** A return is no choice: fleet starts it too, and the home can be one that the app got by chance. */
function noteChoice(tx: Transaction, name: string, nodeId: string): void {
  const stack = tx.get("stack", name);
  const away = stack?.Home?.Away;
  if (!stack || (away && homeNodeOf(tx, away)?.ID === nodeId)) return;
  tx.update("stack", { ...stack, ...putOn(tx, nodeId) });
}

/**
 * Stores the node on which a deployment starts a project that had no services. A project that is
 * away, or whose home takes no tasks, keeps its home. Call this after the services are stored,
 * because their data tells what has brought the project there.
 */
export function startProjectOn(tx: Transaction, name: string, nodeId: string): void {
  const stack = tx.get("stack", name)!;
  const from = stack.Home?.NodeID ?? nodeId;
  const cause = from === nodeId
    ? stack.Home?.Away?.Cause ?? "person"
    : causeOfArrival(tx, name, { from, to: nodeId });
  const Home = arrivedOn(tx, stack.Home, { nodeId, cause, nowMs: tx.nowMs });
  // A project's first node is the one with its folder, or the one on which Compose has run it.
  tx.update("stack", { ...stack, Home, ...(!stack.Home && putOn(tx, nodeId)) });
}

/** After the loss of all machines, each project is at home on the node on which it comes back. */
export function forgetAbsences(tx: Transaction): void {
  for (const stack of [...tx.all("stack")]) {
    if (!stack.Home?.Away) continue;
    const { Away: _, ...Home } = stack.Home;
    tx.update("stack", { ...stack, Home });
  }
}

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    readonly maybeMoveHome?: typeof maybeMoveHome;
  }
}
