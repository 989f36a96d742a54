/**
 * Lists the ways to go on when a task's data is lost: a standby copy, data that a move or a restore
 * has set aside, a backup, older data on another node, or an empty start.
 */
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { clusterOf, type View } from "../../../model/view.ts";
import { goodBackupOf } from "../jobs/backup_state.ts";
import { STACK_LABEL } from "../location/task_data.ts";
import { appFailover } from "../failover/app_failover.ts";
import { companions } from "../failover/companions.ts";
import { copiedSetOf } from "../failover/copied_sets.ts";
import { usableCopy } from "../failover/failovers.ts";
import { fromAside } from "./from_aside.ts";
import { fromOlder } from "./from_older.ts";
import { giveUp } from "./give_up.ts";
import {
  type Loss,
  lostVolumes,
  type MaybeWay,
  mayRun,
  newestFirst,
  type WayOut,
  withFirst,
} from "./loss.ts";

/** The way that loses least comes first. Giving up data comes last. */
export function waysOut(
  view: View,
  task: Task,
  { name, nodeId }: Pick<Loss, "name" | "nodeId">,
): WayOut[] {
  const loss = { view, task, name, nodeId, lost: lostVolumes(view, task, nodeId) };
  const lastResort = giveUp(loss);
  // If two sources are equally new, the one listed first wins, because it restores faster.
  const sources = [fromCopy(loss), fromAside(loss), fromBackup(loss), fromOlder(loss, lastResort)]
    .filter((way) => way !== undefined)
    .sort(newestFirst);
  // Older data that cannot move is reached by the same reset, which must not be listed twice.
  const offersReset = sources.some((way) => way.kind === "older" && !way.toId);
  return offersReset ? sources : [...sources, lastResort];
}

function fromCopy({ view, task, name, nodeId }: Loss): MaybeWay<"copy"> {
  const set = copiedSetOf(view, name, nodeId);
  const copy = set && usableCopy(view, set);
  if (!copy) return undefined;
  const way = { kind: "copy", names: withFirst(name, set.names), ...copy } as const;
  const app = view.get("service", task.ServiceID ?? "")?.Spec.Labels?.[STACK_LABEL];
  return app && appFailover(view, app).kind === "possible" ? { ...way, app } : way;
}

function fromBackup({ view, task, name, nodeId, lost }: Loss): MaybeWay<"backup"> {
  const backedUp = lost.filter((volume) => goodBackupOf(volume, slotName(task)));
  const saved = backedUp.find(({ ID }) => ID === name) ?? backedUp[0];
  if (!saved || !clusterOf(view)?.BackupRepository) return undefined;
  const { At: at, Names = [], Stack: stack } = goodBackupOf(saved, slotName(task))!;
  const hasNode = [...view.all("node")].some((node) =>
    mayRun(view, task, node) && node.Description?.Volumes?.BackupProblem === undefined
  );
  // A stack's backup has the data of all its services, but a restore brings back only the data
  // that shares a task with `saved` (its companions).
  const together = companions(view, saved.ID, nodeId).filter((name) => Names.includes(name));
  return { kind: "backup", names: withFirst(saved.ID, together), at, hasNode, stack };
}
