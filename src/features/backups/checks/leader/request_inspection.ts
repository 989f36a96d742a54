/**
 * The leader's side of one inspection of the backup repository: it asks nodes until one has a
 * result, and stores that result.
 */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { ArgsOf } from "@/src/model/calls/node_call.ts";
import { timeText } from "@/src/model/meta.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { callWithRetries } from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { nodesForBackups, repositoryAccess } from "../../repository/core/repository_access.ts";
import { backupsSinceMs, expectedBackups, hasPendingBackups } from "../core/due_checks.ts";
import { CHECK_CALLS, type Inspection } from "../check_calls.model.ts";
import {
  checkOf,
  CHECKS,
  currentCheck,
  type Damage,
  type RepositoryCheck,
} from "../../records/model/repository_check.ts";

const MAX_NODES = 5;
/** A node gets few attempts, because each one reads the data again. */
const MAX_ATTEMPTS = 2;

export type InspectionKind = Pick<Inspection, "read" | "isAfterRepair">;

export interface InspectionResult {
  /** The node that has reached the repository, and what it got to open it. */
  readonly node: Node;
  readonly credentials: Pick<Inspection, "access" | "password">;
  readonly damage: Damage | undefined;
}

/** Remembers whether any backup has run since an inspection began. */
export class BackupActivity {
  #hasSeenBackup = true;

  get hasSeenBackup(): boolean {
    return this.#hasSeenBackup;
  }

  reset(view: View): void {
    this.#hasSeenBackup = hasPendingBackups(view);
  }

  /** Call this after each change of the store. */
  observe(view: View): void {
    this.#hasSeenBackup ||= hasPendingBackups(view);
  }
}

/**
 * Has the first node that can do so inspect the repository, and stores its result.
 * @throws FleetError unavailable if no node has a result
 */
export async function requestInspection(
  run: JobRun,
  activity: BackupActivity,
  kind: InspectionKind,
): Promise<InspectionResult> {
  const { store } = run;
  // `access` has the nodes' key. `password` is the person's, and lets the node check that it still
  // opens the repository. `createdAt` lets the store notice a repository that was set meanwhile.
  const access = repositoryAccess(store);
  const { StatePassword: password, CreatedAt: createdAt } = clusterOf(store)!.BackupRepository!;
  const lastCheck = currentCheck(store);
  const args = inspectionArgs(run, kind);
  const link = { ...run, limits: { ...run.limits, attempts: MAX_ATTEMPTS } };
  const failures: string[] = [];
  activity.reset(store);
  for (const node of nodesToAsk(store)) {
    const credentials = password && node.Role === "manager" ? { access, password } : { access };
    let check: RepositoryCheck | undefined;
    try {
      const request = { ...credentials, ...args };
      check = await callWithRetries(link, node.ID, CHECK_CALLS["backup-inspect"], request);
    } catch (error) {
      failures.push(`${nodeName(node)}: ${messageOf(error)}`);
    }
    run.signal.throwIfAborted();
    if (!check) continue;
    // The result is void if it calls a backup lost that fleet has just removed. This recursion
    // ends: each repetition needs another removal, and a check ends after a day.
    if (reportsRemovedBackup(store, check, lastCheck)) {
      return await requestInspection(run, activity, kind);
    }
    // A backup may have removed old ones meanwhile, which the node's inventory would still name.
    const stored = activity.hasSeenBackup ? withoutInventory(check) : check;
    await run.perform("repository.checked", { createdAt, check: stored });
    return { node, credentials, damage: check.Damage };
  }
  throw new FleetError("unavailable", failures.join("; ") || "no ready node has restic");
}

function inspectionArgs(
  { store, clock }: JobRun,
  kind: InspectionKind,
): Omit<ArgsOf<typeof CHECK_CALLS["backup-inspect"]>, "access" | "password"> {
  // The result covers all backups from before this time, so it must precede any unfinished one.
  // `backupsSinceMs` is when the oldest unfinished backup was ordered, or Infinity without one.
  const coveredUntilMs = Math.min(clock.now(), backupsSinceMs(store) - 1);
  return {
    ...kind,
    at: timeText(coveredUntilMs),
    dailyBytes: store.get("check", CHECKS)?.DailyBytes,
    known: currentCheck(store),
    expected: expectedBackups(store),
  };
}

/** Managers come first, because only they get the password. */
function nodesToAsk(view: View): Node[] {
  const sorted = nodesForBackups(view).toSorted((a, b) =>
    Number(b.Role === "manager") - Number(a.Role === "manager")
  );
  return sorted.slice(0, MAX_NODES);
}

/**
 * Whether the check reports a new loss that is only a backup that fleet has removed meanwhile. Such
 * a backup was in the inventory `before` the check, and is no longer in the stored one.
 */
function reportsRemovedBackup(
  view: View,
  check: RepositoryCheck,
  before: RepositoryCheck | undefined,
): boolean {
  const storedNow = checkOf(view, before?.ID);
  const removedIds = inventoryIds(before).difference(inventoryIds(storedNow));
  const wasDamaged = (id: string): boolean => before?.Damage?.Snapshots.includes(id) ?? false;
  return check.Damage?.Snapshots.some((id) => removedIds.has(id) && !wasDamaged(id)) ?? false;
}

function inventoryIds(check: RepositoryCheck | undefined): Set<string> {
  return new Set(check?.Inventory?.flatMap((owner) => owner.Backups));
}

function withoutInventory(check: RepositoryCheck): RepositoryCheck {
  const { Inventory: _inventory, ...verdict } = check;
  return verdict;
}
