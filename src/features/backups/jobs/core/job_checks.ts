/**
 * The checks that refuse a backup, a restore or a verification before it starts: whether the node
 * can do the work, whether it has the right data, and whether the request is well-formed.
 */
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { dataTitle, isDataName, isFolder, writtenSources } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { isSnapshotId } from "../../records/model/snapshot.ts";
import { hasOwnHistories, mayDifferFromBackups } from "../../records/core/backup_nodes.ts";
import { isWanted, slotsOn } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { isReplica } from "@/src/model/data/volume_backup.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { workingNode } from "@/src/features/volumes/jobs/core/job_checks.ts";
import { servicesMounting } from "@/src/model/relations.ts";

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

/**
 * Checks that a restore for `slots` on a node replaces no data that another slot needs.
 * @throws FleetError conflict
 */
export function checkNobodyElse(
  view: View,
  { name, slots }: { readonly name: string; readonly slots: readonly string[] },
  node: Node,
): void {
  // A folder that is only read, such as a project's `./site`, is no slot's own.
  const isWritten = servicesMounting(view, name)
    .some(({ Spec }) => writtenSources(Spec.TaskTemplate).includes(name));
  if (isFolder(name) && !isWritten) return;
  const otherSlot = slotsOn(view, name, node.ID)
    .find((slot) => !slots.includes(slot) && isReplica(slot) && isWanted(view, slot, name));
  if (otherSlot === undefined) return;
  throw new FleetError(
    "conflict",
    `${dataTitle(name)} on ${nodeName(node)} has the data of ${otherSlot}: choose another node`,
  );
}

/** The maximum number of parts in one job. */
const MAX_PARTS = 500;

/** Checks that all nodes of the parts can begin a job, and that the parts are not too many. */
export function checkParts(view: View, stack: string, parts: readonly StackPart[]): void {
  for (const id of new Set(parts.map(({ NodeID }) => NodeID))) workingNode(view, id);
  if (parts.length <= MAX_PARTS) return;
  throw new FleetError(
    "invalid",
    `${stack} has more than ${MAX_PARTS} volumes and folders on its nodes: split the stack`,
  );
}

/** The maximum number of parts in a job of single volumes. Each of their results lists them all. */
export const MAX_NAMES = 100;

/** @throws FleetError invalid if the names are too many for a job of single volumes */
export function checkFewNames(names: readonly string[]): void {
  if (names.length <= MAX_NAMES) return;
  const [first] = names;
  throw new FleetError(
    "invalid",
    `${first} belongs to more than ${MAX_NAMES} volumes and folders: use fleet stack backup and fleet stack restore, which take the app as a whole`,
  );
}
