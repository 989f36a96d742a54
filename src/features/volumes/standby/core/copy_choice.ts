/** Chooses the standby copy with which `fleet volume use-copy` replaces a volume's data. */
import { FleetError } from "@/src/base/errors.ts";
import { type CopiedSet, copiedSetOf, sourcesOf } from "@/src/core/data/failover/copied_sets.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { type UsableCopy, usableCopy } from "@/src/core/data/failover/failovers.ts";
import { isLostOn, isReady } from "@/src/core/data/location/reach.ts";
import { slotName } from "@/src/model/tasks/task.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { tasksWith } from "../../inventory/core/volume_users.ts";

/**
 * Chooses a copy that also has all other data of the same tasks; `names` lists that data. If
 * replicas have their own data on several nodes and some of it is lost, only that is replaced.
 * @throws FleetError conflict while tasks use the data; not-found without a copy
 */
export function chooseCopy(view: View, volume: Volume): UsableCopy & Pick<CopiedSet, "names"> {
  const isLost = (nodeId: string) => isLostOn(view, volume.ID, nodeId);
  // The sources are the nodes whose data is copied.
  const allSources = sourcesOf(volume);
  const sources = allSources.some(isLost) ? allSources.filter(isLost) : allSources;
  for (const nodeId of sources) {
    if (isReady(view, nodeId)) checkUnused(view, volume.ID, nodeId);
  }
  for (const set of sources.flatMap((nodeId) => copiedSetOf(view, volume.ID, nodeId) ?? [])) {
    const copy = usableCopy(view, set);
    if (copy) return { ...copy, names: set.names };
  }
  throw new FleetError(
    "not-found",
    `no node that answers has a copy of ${volume.ID} and of all other data of its tasks`,
  );
}

function checkUnused(view: View, name: string, nodeId: string): void {
  const slots = tasksWith(view, nodeId, name).map(slotName).sort();
  if (slots.length === 0) return;
  throw new FleetError(
    "conflict",
    `${slots.join(", ")} uses the data of ${dataTitle(name)} on ${nameOfNode(view, nodeId)}`,
  );
}
