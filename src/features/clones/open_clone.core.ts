/** Gives a sealed clone its way out. */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { jobOfStack } from "@/src/features/backups/records/model/data_job.ts";
import { idsInStack } from "@/src/features/stacks/down/plan_down.core.ts";
import { markClone } from "@/src/features/stacks/records/core/clone_records.ts";
import { findClone } from "./records/clone_names.core.ts";

/**
 * The clone must be down, because a network cannot change while it exists.
 * @throws FleetError not-found, conflict
 */
export function openClone({ tx }: ControlContext, { name }: { readonly name: string }): null {
  const clone = findClone(tx, name);
  if (clone.IsProof) throw new FleetError("conflict", `${name} proves a backup, and stays sealed`);
  const objects = [...idsInStack(tx, "service", name), ...idsInStack(tx, "network", name)];
  if (objects.length > 0 || jobOfStack(tx, name)) {
    throw new FleetError("conflict", `${name} is in use: run fleet stack open ${name} again`);
  }
  markClone(tx, { ...clone, IsOpen: true });
  return null;
}
