/** The leader's loop that starts the proofs that are due, and removes the clones that no proof needs. */
import { sleep, untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { backupsOfStack } from "@/src/features/backups/records/model/stack_backup.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { dueProof } from "../core/due_proofs.ts";
import { orphanedClones } from "../core/proof_job.ts";

const POLL_MS = 60_000;

type Tools = Pick<Leader, "store" | "clock" | "logger" | "perform">;

/** Runs until `signal` says that this manager no longer leads. */
export async function scheduleProofs(leader: Tools, signal: AbortSignal): Promise<void> {
  const { clock, logger } = leader;
  for (;;) {
    await startDue(leader).catch((error: unknown) =>
      logger.log("warn", "a proof did not begin", { error: messageOf(error) })
    );
    await sleep(clock, untilBeat(clock, POLL_MS), signal);
  }
}

async function startDue({ store, clock, perform }: Tools): Promise<void> {
  for (const name of orphanedClones(store)) await perform("clone.remove", { name });
  const name = dueProof(store, clock.now());
  if (name === undefined) return;
  const { Backup, At } = backupsOfStack(store, name)!.GoodBackup!;
  await perform("proof.start", { name, backup: Backup!, backupAt: At, scheduled: true });
}
