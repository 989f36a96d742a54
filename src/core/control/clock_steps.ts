/** Steps the cluster's time, so that no wait, interval or time limit changes its length. */
import { steppedTime } from "../../model/cluster/clock_steps.ts";
import { clusterOf } from "../../model/view.ts";
import type { Transaction } from "../store/transaction.ts";
import { controlFeatures } from "./feature.ts";

/**
 * Moves the stored times from which the leader counts. Times that only record the past stay, and so
 * do those of the calendar, such as a schedule's next run and the expiry of a token.
 */
export function stepClock(tx: Transaction, stepMs: number): void {
  const cluster = clusterOf(tx)!;
  tx.update("cluster", { ...cluster, ClockStepsMs: (cluster.ClockStepsMs ?? 0) + stepMs });
  for (const node of [...tx.all("node")]) {
    if (!node.DownSince) continue;
    tx.update("node", { ...node, DownSince: steppedTime(node.DownSince, stepMs) });
  }
  for (const task of [...tx.all("task")]) {
    // Only a task that is ready waits for this time. Others would be written for nothing.
    if (task.DesiredState !== "ready" || !task.NotBefore) continue;
    tx.update("task", { ...task, NotBefore: steppedTime(task.NotBefore, stepMs) });
  }
  for (const feature of controlFeatures(tx)) feature.afterClockStep?.(tx, stepMs);
}
