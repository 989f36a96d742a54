/**
 * What the API tells of a stack's data and backups: its status, and the events for finished jobs.
 */
import { stackNames } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { cloneOf } from "@/src/model/stacks/clone.ts";
import { timeMs } from "@/src/model/meta.ts";
import { type Applied, type ChangeEvent, clusterOf, type View } from "@/src/model/view.ts";
import { failureOf } from "../../records/model/missing_parts.ts";
import type { StackDataStatus } from "../../records/model/stack_backup.ts";
import { backupCover } from "./covered_data.ts";
import { namesOf, stackDatasets } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { nodeOfProject } from "@/src/model/stacks/project_home.ts";
import { backupCheck, checkOf, currentCheck } from "../../records/model/repository_check.ts";
import { stackTrouble } from "./stack_backup_problems.ts";
import { planOf, runningStacks } from "./stack_schedules.ts";
import type { BackupCheck } from "@/src/model/data/volume_backup.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import { jobOfStack, type StackJob } from "../../records/model/data_job.ts";
import { reservedMove } from "@/src/core/data/jobs/reservation.ts";

/** The event for a backup or restore that this change has ended. Undefined for any other change. */
export function stackEvent({ object, previous }: Applied<"backup">): ChangeEvent | undefined {
  const ended = (["LastBackup", "LastRestore"] as const)
    .find((field) => object[field] && object[field].ID !== previous?.[field]?.ID);
  if (!ended) return undefined;
  const result = object[ended]!;
  const backup = result.Backup;
  const error = failureOf(result);
  const kind = ended === "LastBackup" ? "backup" : "restore";
  return {
    action: error ? `${kind}_failed` : kind,
    ms: timeMs(object.UpdatedAt),
    attributes: { name: object.ID, ...(backup && { backup }), ...(error && { error }) },
  };
}

/** The status of every stack, also of those that are down, sorted by name. */
export function stackStatuses(view: View, nowMs: number): StackDataStatus[] {
  const names = new Set([...runningStacks(view), ...stackNames(view)]);
  return [...names].sort().map((stack) => stackStatus(view, stack, nowMs));
}

function jobStatus(job: StackJob): NonNullable<StackDataStatus["Job"]> {
  const { ID, Kind, Phase, Replacing, Problem } = job;
  return { ID, Kind, Phase, ...(Replacing && { Replacing }), ...(Problem && { Problem }) };
}

/** The state of a stack's data and backups, as the API reports it. */
export function stackStatus(view: View, stack: string, nowMs: number): StackDataStatus {
  const { Exclude = [], LastBackup, GoodBackup, LastRestore, Plan: ownPlan } =
    view.get("backup", stack) ?? {};
  const job = jobOfStack(view, stack);
  const Plan = planOf(view, stack);
  const Problem = stackTrouble(view, stack, nowMs);
  const move = [...view.all("volume")].map(reservedMove).find((move) => move?.Stack === stack);
  // `Home` names the node on which a Compose project runs now.
  const node = nodeOfProject(view, stack);
  const { parts, uncovered } = backupCover(view, stack);
  const files = namesOf(parts.filter(isProjectPart));
  return {
    Name: stack,
    Data: stackDatasets(view, stack)
      .map(({ name: Name, host: Node }) => ({ Name, Node, Excluded: Exclude.includes(Name) })),
    ...(files.length > 0 && { ProjectFiles: files }),
    Uncovered: uncovered,
    HasRepository: clusterOf(view)?.BackupRepository !== undefined,
    ...(cloneOf(view, stack) && { IsClone: true }),
    ...(Plan && { Plan }),
    // Whether the stack follows the schedule for all stacks.
    IsCommon: Plan?.Schedule !== undefined && ownPlan?.Schedule === undefined,
    ...(job && { Job: jobStatus(job) }),
    ...(node && { Home: nameOfNode(view, node.ID) }),
    ...(move && { MovingTo: nameOfNode(view, move.To) }),
    ...(LastBackup && { LastBackup }),
    ...(GoodBackup && { GoodBackup }),
    ...(GoodBackup && { Check: goodBackupCheck(view, stack) }),
    ...(LastRestore && { LastRestore }),
    ...(Problem && { Problem }),
  };
}

/** What the check of the repository has found out about the stack's newest whole backup. */
function goodBackupCheck(view: View, stack: string): BackupCheck {
  const { Backup: ID, At: Time = "", Repository } = view.get("backup", stack)?.GoodBackup ?? {};
  const check = Repository ? checkOf(view, Repository) : currentCheck(view);
  return ID ? backupCheck(check, { ID, Time, Stack: stack }) : {};
}
