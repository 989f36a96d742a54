/** Reads a manager's copy of the store, with or without a majority. */
import { FleetError } from "../../base/errors.ts";
import type { View } from "../../model/view.ts";
import type { RaftRunner } from "./raft_runner.ts";
import type { ClusterClock } from "./cluster_clock.ts";
import { withOwnStatuses } from "../../core/store/own_statuses.ts";
import type { TaskStatus } from "../../model/tasks/task.ts";

/** How long a read waits for a majority before it is answered from this node's own state. */
export const READ_TIMEOUT_MS = 2_000;

interface Reader {
  readonly store: View;
  readonly runner: Pick<RaftRunner, "readBarrier">;
  readonly clock: Pick<ClusterClock, "now">;
}

/**
 * Reads the store linearizably. When no majority answers, reads this node's own state, which may be
 * stale.
 */
export async function readStore<T>(
  { store, runner, clock }: Reader,
  readAt: (view: View, nowMs: number) => T,
  ownStatuses?: () => ReadonlyMap<string, TaskStatus> | undefined,
): Promise<{ value: T; stale: boolean }> {
  const read = (view: View) => readAt(view, clock.now());
  try {
    await runner.readBarrier(READ_TIMEOUT_MS);
  } catch (error) {
    if (!(error instanceof FleetError && error.kind === "unavailable")) throw error;
    const view = withOwnStatuses(store, ownStatuses?.(), clock.now());
    return { value: readStale(view, read), stale: true };
  }
  return { value: read(store), stale: false };
}

/** An object that is missing here may exist by now, so an error of `read` gets a note. */
function readStale<T>(view: View, read: (view: View) => T): T {
  try {
    return read(view);
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    throw new FleetError(
      error.kind,
      `${error.message} as far as this manager knows: no majority of the managers answers`,
    );
  }
}
