/**
 * Decides which files the old services mount after a safe update's way back. It reverts only the
 * update, so an original that was edited before the update stays mounted.
 */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { onlyPaths } from "@/src/model/project_files/originals.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { View } from "@/src/model/view.ts";
import {
  changedOriginals,
  changesOnlyOriginals,
  originalsAfterUndo,
  withoutEdits,
} from "@/src/features/stacks/project_files/model/way_back.ts";
import { servicesOf, withNetworkIds } from "../../job/core/records.ts";
import type { Checkpoint } from "../../job/model/update.ts";

interface WayBack {
  /** The stack as it was before the update. */
  readonly checkpoint: Checkpoint;
  /** The result of {@link wasOnlyEdits}. */
  readonly isOnlyEdits: boolean;
  /** The names of the services that must run again, or the way back counts as failed. */
  readonly mustRun: readonly string[];
}

/**
 * Whether the services differ from the checkpoint in nothing but edits of their files. In that case
 * the edits are the update, so the way back reverts them. Call this before the old specs return.
 */
export function wasOnlyEdits(view: View, stack: string, checkpoint: Checkpoint): boolean {
  return servicesOf(view, stack).every(({ Spec }) => {
    const old = checkpoint.Services.find(({ Name }) => Name === Spec.Name);
    const originals = checkpoint.Originals?.[Spec.Name!];
    return old !== undefined && changesOnlyOriginals(withNetworkIds(view, old), Spec, originals);
  });
}

/** Gives the services, which have their old specs again, the originals of the checkpoint. */
export function restoreOriginals(tx: Transaction, stack: string, wayBack: WayBack): void {
  const saved = wayBack.checkpoint.Originals;
  if (!saved) return;
  for (const service of servicesOf(tx, stack)) {
    const atCheckpoint = saved[service.Spec.Name!];
    const current = service.Originals ?? atCheckpoint;
    if (!current) continue;
    // `originalsAfterUndo` marks the files that were deployed with other content since then, and
    // `withoutEdits` replaces those with copies. A service that had no originals gets only copies.
    const restored = atCheckpoint ? originalsAfterUndo(atCheckpoint, current) : onlyPaths(current);
    const Originals = mayKeepEdits(service, wayBack) ? restored : withoutEdits(restored);
    tx.update("service", { ...service, Originals });
  }
}

/** Whether the service may go on mounting its edited files, instead of the deployed copies. */
function mayKeepEdits(service: Service, { isOnlyEdits, mustRun }: WayBack): boolean {
  if (isOnlyEdits) return false;
  // A stopped service does not start now, so no edit can make its way back fail.
  if (isStopped(service.Spec)) return true;
  // If an edit broke this service, the orchestrator would roll it back to the failed version.
  if (service.Spec.UpdateConfig?.FailureAction === "rollback") return false;
  // A service that need not run again did not work before the update, perhaps because of the edit.
  return mustRun.includes(service.Spec.Name!);
}

/**
 * Warns if an update to `specs` consists of edits alone, because its way back would revert them.
 * A service may have used the edited files for weeks, and only the person knows that.
 */
export function editWarnings(view: View, specs: readonly ServiceSpec[]): string[] {
  const warnings: string[] = [];
  for (const spec of specs) {
    const service = view.byName("service", spec.Name ?? "");
    const next = withNetworkIds(view, spec);
    // One service with any other change is enough: the update is then more than edits.
    if (!service || !changesOnlyOriginals(service.Spec, next, service.Originals)) return [];
    const paths = changedOriginals(service, spec).map((file) => file.Source).join(", ");
    if (paths === "") continue;
    warnings.push(
      `service ${spec.Name}: the edits of ${paths} are a part of this update, so its way back takes them back; to keep them, run "fleet restart ${spec.Name}" in the project's folder first`,
    );
  }
  return warnings;
}
