/**
 * Stores the originals of a deployment with its services. Each entry of `Service.Originals` is
 * valid for one copy (`CopyID`) at one path in the container (`Target`).
 */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { copyIds, NO_COPY } from "@/src/model/project_files/originals.ts";
import type { Original, Originals } from "@/src/model/project_files/originals_schema.ts";
import type { Service } from "@/src/model/services/service.ts";
import { trimmed } from "@/src/model/services/significant_spec.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { originalsAfterUndo, withoutEdits } from "../model/way_back.ts";
import type { StackOriginals } from "./planned_originals.ts";
import { recordEdits } from "./stored_edits.ts";

/** Call this after the services' specs were written, because it reads their copies' ids. */
export function storeOriginals(tx: Transaction, stack: string, planned: StackOriginals): void {
  for (const [name, originals] of Object.entries(planned)) {
    const service = tx.byName("service", name);
    if (!service || stackOf(service) !== stack) continue;
    const granted = withCopyIds(service, originals.Files);
    const earlier = entriesForWayBack(tx, service, { ...originals, Files: granted });
    const Originals = { ...originals, Files: [...granted, ...earlier] };
    const isSame =
      JSON.stringify(trimmed(Originals)) === JSON.stringify(trimmed(service.Originals));
    if (!isSame) tx.update("service", { ...service, Originals });
    // The copies now have the content of the project's files, so earlier edits are outdated.
    recordEdits(tx, service.ID, undefined);
  }
}

/** Gives each entry without a `CopyID` that of the copy which the spec has at the same target. */
function withCopyIds(service: Service, entries: readonly Original[]): Original[] {
  const idByTarget = copyIds(service.Spec.TaskTemplate?.ContainerSpec);
  return entries.map((entry) => ({ CopyID: idByTarget.get(entry.Target) ?? "", ...entry }));
}

/**
 * The earlier entries to keep, so that a rollback to an older copy can still mount the original. A
 * file that has been deployed with other content since gets none, because a rollback takes edits
 * back. An entry is dropped once its copy is removed, so the stack's versions bound their number.
 */
function entriesForWayBack(view: View, service: Service, granted: Originals): Original[] {
  if (!service.Originals) return [];
  const currentIds = copyIds(service.Spec.TaskTemplate?.ContainerSpec);
  // The entries that the service would have if this deployment were rolled back.
  const earlier = withoutEdits(originalsAfterUndo(service.Originals, granted)).Files;
  return earlier.filter(({ Target, CopyID = NO_COPY }) => {
    if (currentIds.get(Target) === CopyID) return false;
    const isGranted = granted.Files.some((file) =>
      file.Target === Target && file.CopyID === CopyID
    );
    const copy = view.get("secret", CopyID) ?? view.get("config", CopyID);
    return !isGranted && copy !== undefined;
  });
}
