/** Keeps the waits and time limits of stacks as long as they were when the cluster's time steps. */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { steppedTime } from "@/src/model/cluster/clock_steps.ts";
import type { ProjectHome } from "@/src/model/stacks/project_home.ts";

export function stepStackTimes(tx: Transaction, stepMs: number): void {
  for (const deployment of [...tx.all("deployment")]) {
    if (deployment.Step === "done") continue;
    tx.update("deployment", { ...deployment, Until: steppedTime(deployment.Until, stepMs) });
  }
  for (const stack of [...tx.all("stack")]) {
    const { Home, StuckMove } = stack;
    if (!Home?.Away && !Home?.Losses && !StuckMove) continue;
    tx.update("stack", {
      ...stack,
      ...(Home && { Home: steppedHome(Home, stepMs) }),
      ...(StuckMove && { StuckMove: { ...StuckMove, At: steppedTime(StuckMove.At, stepMs) } }),
    });
  }
}

function steppedHome(home: ProjectHome, stepMs: number): ProjectHome {
  const { Away, Losses } = home;
  const back = Away?.BackSince && { BackSince: steppedTime(Away.BackSince, stepMs) };
  return {
    ...home,
    ...(Away && { Away: { ...Away, ...back, Since: steppedTime(Away.Since, stepMs) } }),
    ...(Losses && { Losses: { ...Losses, LastAt: steppedTime(Losses.LastAt, stepMs) } }),
  };
}
