/**
 * Takes the snapshots of a backup and "commits" them, after which they count as a backup. If the
 * repository is full, this removes old snapshots and tries once more.
 */
import { factsOf, FleetError, messageOf } from "@/src/base/errors.ts";
import type { ArgsOf } from "@/src/model/calls/node_call.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import type { NodeBackup, PartsBackup } from "./parts_backup.ts";
import { takeSnapshots } from "./take_snapshots.ts";
import type { FinalSnapshots } from "./final_snapshots.ts";
import { runCommandsAfter } from "./commands_after.ts";

/** Removes old snapshots. Returns undefined on success, and otherwise why the snapshots stay. */
export type Tidy = (
  run: JobRun,
  nodeId: string,
  request: ArgsOf<typeof BACKUP_CALLS["backup-tidy"]>,
) => Promise<string | undefined>;

/** Snapshots that count as a backup, with the id of that backup. */
export type Committed = FinalSnapshots & { readonly id: string };

/**
 * Saves the parts. If the repository is full, frees room and tries once more. Room is also freed
 * after the second failure, so that its data does not stay in the repository.
 */
export async function saveMakingRoom(
  run: JobRun,
  backup: PartsBackup,
  nodes: readonly NodeBackup[],
  tidy: Tidy,
): Promise<Committed> {
  const repositorySince = repositorySetAt(run);
  for (let attempt = 1;; attempt++) {
    try {
      // A failed attempt lets the stopped tasks start again.
      const wasStopped = attempt === 1 && backup.wasStopped;
      const committed = await saveAndCommit(run, { ...backup, wasStopped }, nodes);
      if (repositorySetAt(run) === repositorySince) return committed;
      throw new FleetError("conflict", "the repository was changed meanwhile: back up again");
    } catch (error) {
      const commandFailures = await runCommandsAfter(run, nodes, { isSaved: false });
      const reasons = new Set([messageOf(error), ...commandFailures]);
      const facts = factsOf(error);
      if (facts?.isRepositoryFull) {
        const tidyProblem = await makeRoom(run, backup, nodes[0]!, tidy);
        const hasMadeRoom = tidyProblem === undefined;
        if (hasMadeRoom && attempt === 1) continue;
        if (!hasMadeRoom) reasons.add(tidyProblem);
      }
      throw new FleetError("unavailable", [...reasons].join("; afterwards, "), { facts });
    }
  }
}

/** When the repository was configured. This changes if a person sets another repository. */
function repositorySetAt(run: JobRun): string | undefined {
  return clusterOf(run.store)?.BackupRepository?.Since;
}

async function saveAndCommit(
  run: JobRun,
  backup: PartsBackup,
  nodes: readonly NodeBackup[],
): Promise<Committed> {
  const snapshots = await takeSnapshots(run, backup, nodes);
  const committedId = await backup.commit?.(snapshots.parts, backup.missing);
  return { ...snapshots, id: committedId ?? snapshots.parts[0]!.Snapshot };
}

/** Frees room in a full repository. Returns undefined on success, and otherwise the reason. */
function makeRoom(
  run: JobRun,
  backup: PartsBackup,
  { nodeId, request }: NodeBackup,
  tidy: Tidy,
): Promise<string | undefined> {
  const { hasSchedule: _hasSchedule, ...rules } = backup.retention();
  return tidy(run, nodeId, { ...request, ...rules, isFull: true });
}
