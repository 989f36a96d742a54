/**
 * The hooks by which safe updates take part in other changes of the cluster: a new spec of a
 * service, the removal of a stack's history, and the cleanup of secrets and configs.
 */
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Config } from "@/src/model/files/config.ts";
import { VERSION_LABEL } from "@/src/model/stacks/stack_version.ts";
import type { View } from "@/src/model/view.ts";
import type { Settled } from "@/src/core/control/feature.ts";
import { fileIds, type FileKind } from "@/src/model/files/file_versions.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { beingUpdated } from "@/src/model/stacks/stack_hold.ts";
import { changeRecord } from "../../job/core/records.ts";
import { updateJobOf, updatesUnderWay } from "../../job/model/update.ts";

/**
 * Refuses a service's new spec while its stack has a safe update or a rollback under way. The job's
 * own changes pass, because it removes its record before it makes them. The result is always empty,
 * because this hook adds nothing to the service.
 */
export function refuseDuringUpdate(
  { tx }: { readonly tx: View },
  { Labels }: ServiceSpec,
): Settled {
  const stack = Labels?.[STACK_LABEL] ?? "";
  if (updateJobOf(tx, stack)) throw beingUpdated(stack);
  return { stored: {}, warnings: [] };
}

/**
 * Runs after the removal of a config. One config, with the version label `all`, stands for a
 * stack's whole history. Its removal also drops the checkpoint and the last update's result,
 * because a new stack of this name numbers its versions anew. The checkpoint's data stays on the
 * nodes' disks.
 */
export function forgetResults(tx: Transaction, config: Config): void {
  const labels = config.Spec.Labels ?? {};
  const stack = labels[STACK_LABEL] ?? "";
  if (labels[VERSION_LABEL] !== "all" || !tx.get("update", stack)) return;
  changeRecord(tx, stack, { Checkpoint: undefined, Last: undefined });
}

/**
 * Whether a checkpoint uses this secret or config, which must then stay. The database in a
 * checkpoint knows only the passwords of its time.
 */
export function keepsFile(view: View, kind: FileKind, file: { readonly ID: string }): boolean {
  const stored = [...view.all("update")].map(({ Checkpoint }) => Checkpoint);
  return [...updatesUnderWay(view).map(({ Before }) => Before), ...stored]
    .flatMap((checkpoint) => checkpoint?.Services ?? [])
    .some((spec) => fileIds(spec.TaskTemplate?.ContainerSpec, kind).includes(file.ID));
}
