/** The checks that refuse a job whose node cannot work, or lacks the data. */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { find } from "@/src/core/control/lookup.ts";
import { checkTakesWork } from "@/src/model/nodes/working_nodes.ts";

/** Returns the node, if it can begin a job on data. @throws FleetError not-found, unavailable */
export function workingNode(view: View, id: string, needsRestic = true): Node {
  const node = find(view, "node", id);
  checkTakesWork(node, "backups, restores and safe updates");
  const problem = node.Description?.Volumes?.BackupProblem;
  if (problem === undefined || !needsRestic) return node;
  throw new FleetError("unavailable", withCause(`${nodeName(node)} cannot do this`, problem));
}

/** @throws FleetError conflict if the node's data is gone, or a failover has yet to put it there */
export function checkPresent(view: View, volume: Volume, nodeId: string): void {
  const { GoneAt, Adopting } = placeOn(volume, nodeId)!;
  if (!GoneAt && !Adopting) return;
  throw new FleetError(
    "conflict",
    `${dataTitle(volume.ID)} is missing on ${nameOfNode(view, nodeId)}: see fleet volume ls`,
  );
}
