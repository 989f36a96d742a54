/** Steps the cluster's time, so that no wait, interval or time limit changes its length. */
import { steppedTime } from "../../model/cluster/clock_steps.ts";
import { timeMs } from "../../model/meta.ts";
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
    const { NotBefore, Relocate } = task;
    // Other tasks wait for nothing, so they are not written.
    const waits = NotBefore && (task.DesiredState === "ready" || timeMs(NotBefore) > tx.nowMs);
    if (!waits && !Relocate) continue;
    tx.update("task", {
      ...task,
      ...(waits && { NotBefore: steppedTime(NotBefore, stepMs) }),
      ...(Relocate && { Relocate: { ...Relocate, At: steppedTime(Relocate.At, stepMs) } }),
    });
  }
  for (const feature of controlFeatures(tx)) feature.afterClockStep?.(tx, stepMs);
}
