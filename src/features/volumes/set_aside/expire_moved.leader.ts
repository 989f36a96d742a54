/**
 * Lets the nodes delete the data that moves have set aside, once its time is over. Only the leader
 * knows whether the moved data still exists. If it does not, the old data may be all that is left.
 */
import { sleep } from "@/src/base/clock.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { sourcesOf } from "@/src/core/data/failover/copied_sets.ts";
import { readyNodes } from "@/src/core/data/failover/witnesses.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import type { View } from "@/src/model/view.ts";
import { isLostOn } from "@/src/core/data/location/reach.ts";
import { type LeaderVolumesOptions, noteFailure } from "../jobs/volume_work.leader.ts";
import { DATA_CALLS } from "../jobs/data_calls.model.ts";
import { withCompanions } from "./entry_lists.core.ts";

const EXPIRE_EVERY_MS = 60 * 60_000;
const MAX_ASKED = 16;
/** With more unreachable data than fits into one call, nothing expires. */
const MAX_NAMES_CHARS = 2_000;

/** Runs until the signal aborts. */
export async function expireMovedData(
  leader: LeaderVolumesOptions,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock } = leader;
  const call = DATA_CALLS["moved-expire"];
  for (;;) {
    await sleep(clock, EXPIRE_EVERY_MS, signal);
    const nodes = readyNodes(store, takesWork);
    const names = withCompanions(store, unreachableNames(store));
    if (names.join().length > MAX_NAMES_CHARS) continue;
    await runPool(nodes, { limit: MAX_ASKED }, async ({ ID }) => {
      await callNode(leader, ID, call, { names }, { signal })
        .catch((error: unknown) => noteFailure(leader, "moved data has not expired", error));
    });
  }
}

/** The volumes and folders whose present data is missing, or on a node that is not ready. */
function unreachableNames(view: View): string[] {
  return [...view.all("volume")].filter((volume) =>
    sourcesOf(volume).some((nodeId) => isLostOn(view, volume.ID, nodeId))
  ).map(({ ID }) => ID);
}
