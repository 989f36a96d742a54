/**
 * The checks that refuse a backup, a restore or a verification before it starts: whether the node
 * can do the work, whether it has the right data, and whether the request is well-formed.
 */
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { dataTitle, isDataName } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { isSnapshotId } from "../../records/model/snapshot.ts";
import { hasOwnHistories } from "../../records/core/backup_nodes.ts";
import { isReady } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { mayDifferFromBackups } from "../../records/core/backed_up_data.ts";

/**
 * Checks that the node holds the same data that earlier backups were made from.
 * @throws FleetError conflict if the node's data might be different
 */
export function checkSameData(view: View, volume: Volume, nodeId: string): void {
  if (!mayDifferFromBackups(view, volume, nodeId)) return;
  const node = nameOfNode(view, nodeId);
  const nodeFlag = hasOwnHistories(view, volume) ? `--node ${shellWord(node)} ` : "";
  const words = `${nodeFlag}${shellWord(volume.ID)}`;
  throw new FleetError(
    "conflict",
    `the data on ${node} may not be what was backed up before: fleet volume restore ${words} restores the backup, fleet volume backup ${words} continues with the present data`,
    { facts: { isOtherData: true } },
  );
}

/** @throws FleetError conflict while a ready node puts its copy of the volume in place */
export function checkNoFailover(view: View, { ID, Places }: Volume): void {
  if (!Places.some(({ Adopting, NodeID }) => Adopting && isReady(view, NodeID))) return;
  throw new FleetError(
    "conflict",
    `${dataTitle(ID)} is failing over to a copy: restore afterwards`,
  );
}

export function checkName(name: string): void {
  if (!isDataName(name)) throw new FleetError("invalid", `"${name}" is not a volume name`);
}

export function checkedSnapshot(id = ""): string {
  if (isSnapshotId(id)) return id;
  throw new FleetError("invalid", `"${id}" is not a snapshot: see fleet volume snapshots`);
}

export function checkedTime(time: string): string {
  if (/^\d[\w:.-]{0,39}$/.test(time)) return time;
  throw new FleetError("invalid", `"${time}" is not a time of set-aside data: see fleet volume ls`);
}
