/** Stores running jobs as 0.7.0 did, which had no table `job`. */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { OPERATION_KINDS } from "@/src/features/stacks/operations/operation.model.ts";
import { withoutReservation } from "@/src/features/volumes/jobs/core/reservations.ts";
import { moveOf, movingNames } from "@/src/features/volumes/moves/move_job.model.ts";
import { isOfKind } from "@/src/model/job.ts";
import type { StoredJob } from "@/src/model/stored_job.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { clusterOf } from "@/src/model/view.ts";

export function storeAsReleased(tx: Transaction): void {
  for (const job of [...tx.all("job")]) {
    unconvert(tx, job);
    tx.remove("job", job.ID);
  }
  tx.update("cluster", { ...clusterOf(tx)!, Levels: levelsFor(7) });
}

/** A deployment had only its record, and a failover only the marks of its places. */
function unconvert(tx: Transaction, job: StoredJob): void {
  if (isOfKind(job, OPERATION_KINDS)) {
    const { Stack, ...operation } = job;
    tx.create("operation", { ...operation, ID: Stack ? `${Stack}.down` : job.ID });
  } else if (isOfKind(job, ["update", "rollback"])) {
    const { Kind, Stack, ...facts } = job;
    const Job = { ...facts, ...(Kind === "rollback" && { IsRollback: true }) };
    tx.update("update", { ...tx.get("update", Stack)!, Job });
  } else if (isOfKind(job, ["backup", "restore"])) {
    const { Stack, ...Job } = job;
    tx.update("backup", { ...tx.get("backup", Stack!)!, Job });
  } else if (job.Kind === "move") {
    for (const name of movingNames(job)) {
      const { StoppedAt: _, ...Move } = moveOf(tx, name)!;
      tx.update("volume", { ...withoutReservation(tx.get("volume", name)!), Move });
    }
  }
}
