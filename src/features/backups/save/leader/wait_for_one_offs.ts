/**
 * Lets a backup wait for the one-off containers that use its data, such as a migration. The backup
 * must not stop them, because they cannot start again.
 */
import { type Clock, sleep } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { isOnNode } from "@/src/model/tasks/task_transitions.ts";
import type { View } from "@/src/model/view.ts";

const MAX_WAIT_MS = 10 * 60_000;
const POLL_MS = 1_000;

/** @throws FleetError conflict after {@link MAX_WAIT_MS} */
export async function untilOneOffsEnd(
  { store, clock }: { readonly store: View; readonly clock: Clock },
  data: readonly { readonly Name: string; readonly NodeID: string }[],
  signal: AbortSignal,
): Promise<void> {
  const untilMs = clock.monotonic() + MAX_WAIT_MS;
  for (;;) {
    const [user] = data.flatMap(({ Name, NodeID }) =>
      [...store.tasksOfNode(NodeID)].filter((task) =>
        isOneOff(task.ServiceAnnotations) && isOnNode(task.Status.State) &&
        dataNames(task).includes(Name)
      )
    );
    if (!user) return;
    if (clock.monotonic() >= untilMs) {
      const name = user.ServiceAnnotations!.Name;
      throw new FleetError(
        "conflict",
        `the backup would stop the one-off container ${name}: wait for its end, or end it with "fleet service rm ${name}"`,
      );
    }
    await sleep(clock, POLL_MS, signal);
  }
}
