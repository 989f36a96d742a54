/**
 * The steps that the leader takes for a regular check of the backup repository, for
 * `fleet volume check --all`, and for `fleet volume repair`.
 */
import type { ArgsOf } from "@/src/model/calls/node_call.ts";
import { callWithRetries } from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { nextReadMs } from "../core/read_rounds.ts";
import { CHECK_CALLS, type Inspection } from "../check_calls.model.ts";
import { type CheckRequest, CHECKS, currentCheck } from "../../records/model/repository_check.ts";
import { lastProofs } from "../../records/model/stack_backup.ts";
import { removingBackups } from "./removed_backups.ts";
import {
  type BackupActivity,
  type InspectionKind,
  type InspectionResult,
  requestInspection,
} from "./request_inspection.ts";

/** What checks need from the leader's queue of backups and restores. */
export interface BackupJobs {
  /** Runs `work` while no backup runs. */
  alone(work: () => Promise<unknown>, signal: AbortSignal): Promise<void>;
  /** Whether a restore has failed at damaged data since the last call. */
  takeSuspicion(): boolean;
}

interface CheckRun {
  /** The store, the clock, the link to the nodes, and the signal that cancels this check. */
  readonly run: JobRun;
  readonly jobs: BackupJobs;
  /** Notices backups that run during an inspection, because they outdate its list of backups. */
  readonly activity: BackupActivity;
}

/** Carries out a person's request, or a regular check if there is none. */
export async function checkOrRepair(
  check: CheckRun,
  request: CheckRequest | undefined,
): Promise<void> {
  const dailyBytes = check.run.store.get("check", CHECKS)?.DailyBytes;
  const hasRestoreMetDamage = check.jobs.takeSuspicion();
  if (!request) await checkRegularly(check, dailyBytes, hasRestoreMetDamage);
  else if (request.Kind === "read") await inspect(check, { read: "all" });
  else await repair(check, request, dailyBytes);
}

async function checkRegularly(
  check: CheckRun,
  dailyBytes: number | undefined,
  hasRestoreMetDamage: boolean,
): Promise<void> {
  const { store, clock } = check.run;
  const startMs = clock.now();
  // `Round` is the stored progress in reading all data back, subset by subset.
  const isSubsetDue = (): boolean =>
    nextReadMs(currentCheck(store)?.Round, dailyBytes, lastProofs(store)) <= startMs;
  const { damage } = await inspect(check, { read: isSubsetDue() ? "share" : "nothing" });
  // A restore has met changed data, which the daily subsets might reach only in weeks. So all data
  // is read now, unless a person has set a daily limit.
  if (hasRestoreMetDamage && dailyBytes === undefined && !damage) {
    await inspect(check, { read: "all" });
  }
  // A node that finds new damage reports it before it reads its subset, so the subset can remain due.
  if (isSubsetDue()) await inspect(check, { read: "share" });
}

/**
 * Repairs the repository, so that new backups are whole, and then deletes the damaged snapshots
 * that may go. `IsRepaired` marks damage that needs no further repair, but has left old backups
 * damaged.
 */
async function repair(
  check: CheckRun,
  request: CheckRequest,
  dailyBytes: number | undefined,
): Promise<void> {
  // `forget` is `repair --forget`. If an earlier repair is complete, only the deletion is left.
  const onlyForgets = request.Kind === "forget" &&
    currentCheck(check.run.store)?.Damage?.IsRepaired;
  // Known damage is mended first, because reading all data can take hours.
  let result = await inspectAndRepair(check, "nothing");
  // With a daily limit, a repair does not read all data to search for further damage.
  if (dailyBytes === undefined && !onlyForgets) result = await inspectAndRepair(check, "all");
  // Nothing is deleted if no damage is left, or if the repository still needs a repair.
  if (!result.damage?.IsRepaired) return;
  await forgetDamaged(check, result.node.ID, {
    access: result.credentials.access,
    damaged: result.damage.Snapshots,
    given: request.Forget ?? [],
  });
  // This stores the repository's state after the deletion.
  await inspect(check, { read: "nothing" });
}

/** Repairs the damage that an inspection finds, and returns the state after that. */
async function inspectAndRepair(
  check: CheckRun,
  read: Inspection["read"],
): Promise<InspectionResult> {
  const { run, jobs } = check;
  const result = await inspect(check, { read });
  const { node, credentials, damage } = result;
  if (!damage || damage.IsRepaired) return result;
  await jobs.alone(
    () => callWithRetries(run, node.ID, CHECK_CALLS["backup-repair"], { ...credentials, damage }),
    run.signal,
  );
  return await inspect(check, { read: "nothing", isAfterRepair: true });
}

/** Lets the node delete the damaged snapshots that are useless, or that a person has `given` up. */
async function forgetDamaged(
  { run, jobs }: CheckRun,
  nodeId: string,
  args: ArgsOf<typeof CHECK_CALLS["backup-forget"]>,
): Promise<void> {
  const remove = async (): Promise<readonly string[]> => {
    await callWithRetries(run, nodeId, CHECK_CALLS["backup-forget"], args);
    return args.given;
  };
  // `removingBackups` keeps the next check from reporting the ids that `remove` returns as lost.
  await jobs.alone(() => removingBackups(run, remove), run.signal);
}

function inspect({ run, activity }: CheckRun, kind: InspectionKind): Promise<InspectionResult> {
  return requestInspection(run, activity, kind);
}
