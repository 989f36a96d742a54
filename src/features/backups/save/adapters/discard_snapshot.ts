/**
 * A backup can fail after restic has written its snapshot, which is then incomplete or not of one
 * moment. The next restore would mistake it for the newest good snapshot, so it is removed.
 */
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import { Snapshots } from "../../repository/adapters/snapshots.ts";
import type { BackupOnNode } from "./backup_on_node.ts";

/**
 * @param failure why the backup has failed
 * @throws FleetError with that failure and the way out, if the snapshot cannot be removed
 */
export async function discardSnapshot(
  onNode: BackupOnNode,
  snapshot: string,
  failure: unknown,
): Promise<void> {
  // A stack's snapshot can stay, because it is never offered without the record of its backup.
  if (onNode.backup.stack !== undefined) return;
  const { folder, faults } = onNode.node;
  const id = shortResticId(snapshot);
  await new Snapshots(onNode.restic(), onNode.backup.access).discard(id, folder).catch((cause) => {
    // The bad snapshot stays, so both the node's problems and the backup's error must name it.
    faults?.note("backup-unsound", id);
    const wayOut = `its snapshot must not be restored, so remove it: restic forget ${id}`;
    throw new FleetError(kindOf(failure), `${messageOf(failure)}; ${wayOut}`, { cause });
  });
}
