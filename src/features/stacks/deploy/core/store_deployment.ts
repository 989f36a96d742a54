/**
 * The leader's side of a deployment, and of a safe update's way back. One transaction makes the
 * planned writes, adds a version to the stack's history, and opens the deployment's record.
 */
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import { giveUpData } from "@/src/core/control/feature.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Service } from "@/src/model/services/service.ts";
import { applyWrites } from "./apply_writes.ts";
import type { DeployCall } from "../../plan/deploy_arguments.model.ts";
import { newDeployment, openDeployment } from "./open_deployment.ts";
import { type Deployment, recordId } from "../../records/model/stack.ts";
import { isRepeated } from "../../plan/core/finished_services.ts";
import { skippedField } from "../../protection/core/version_fields.ts";
import { updateEditsAfterDeployment } from "../../versions/core/edits.ts";
import { historyOf } from "../../versions/core/history.ts";
import { newHistoryConfig } from "../../versions/core/history_config.ts";
import { keepVersion } from "../../versions/core/keep_version.ts";
import { currentDeployment } from "../../versions/model/stack_lookups.ts";
import { awaitedServices, firstProgress } from "./first_progress.ts";
import { applyFileStandby } from "../../standby/core/file_standby.ts";
import { volumesAtDeployment } from "@/src/core/data/location/dropped_uses.ts";

/** Returns the number of the stack's version, and the deployment's record. */
export function storeDeployment(
  context: ControlContext,
  call: DeployCall,
  asker?: Asker,
): { number: number; deployment: Deployment } {
  const { tx } = context;
  const { name: stack, author } = call;
  const names = call.services.map(({ Name }) => Name);
  const changedBefore = call.services.filter(({ Changed }) => Changed)
    .map(({ Name }) => tx.byName("service", Name));
  const lastProgress = currentDeployment(tx, stack)?.Services ?? [];

  applyWrites(context, call, asker);
  // `givenUp` is lost data that the person has agreed to start without.
  giveUpData(context, call.givenUp ?? [], asker);
  const isIdle = changesNothing(tx, call, changedBefore);
  // Only the way back has `undoesAfter`: the number of the version that ran at the checkpoint.
  if (call.undoesAfter) markUndone(tx, stack, call.undoesAfter);
  // `others` are the file's services that this deployment leaves alone, as with `fleet up db`.
  const services = [...names, ...call.others ?? []];
  const version = {
    ...call.version,
    ...skippedField(call.others),
    ...(call.cause && { Cause: call.cause }),
  };
  // An idle deployment with the same files adds no version, and gets the newest one's number.
  const number = keepVersion(tx, { stack, author, version, services, isIdle });
  // A config stands for the history, so that `docker stack rm` removes the history too.
  const historySpec = newHistoryConfig(tx, stack);
  if (historySpec) tx.create("config", { ID: context.newId(), Spec: historySpec });

  const ID = recordId(stack, number);
  if (version.Aborted !== undefined) {
    const ended = { ID, ...newDeployment(tx, stack), Step: "done", Result: "aborted" } as const;
    return { number, deployment: tx.create("deployment", ended) };
  }
  if (call.inactive) {
    const inFile = [...services, ...call.inactive];
    for (const volume of volumesAtDeployment(tx, stack, inFile)) tx.update("volume", volume);
  }
  // Updates the list of the changes that people have made outside the compose files.
  updateEditsAfterDeployment(tx, stack, { names, author, number, edits: call.edits });
  const Services = awaitedServices(call)
    .flatMap((awaited) => firstProgress(tx, awaited, { ID, call, lastProgress }) ?? []);
  const isWayBack = call.undoesAfter !== undefined;
  const record = {
    ID,
    ...newDeployment(tx, stack, call.job),
    ...(isWayBack && { IsWayBack: true }),
    Services,
  };
  const deployment = openDeployment(tx, record, call.data);
  applyFileStandby(tx, stack, version.Standby);
  return { number, deployment };
}

/**
 * Whether the deployment has written nothing, or has only started finished services again.
 * @param changedBefore the changed services as they were before the writes
 */
function changesNothing(
  tx: Transaction,
  { writes = [], restarted }: DeployCall,
  changedBefore: readonly (Service | undefined)[],
): boolean {
  const writesOnlyChangedServices = writes.length === changedBefore.length;
  if (!writesOnlyChangedServices) return false;
  // A safe update can restart services without writing their specs.
  if (changedBefore.length === 0) return !restarted;
  return changedBefore.every((service) => service !== undefined && isRepeated(tx, service));
}

/** The data of the version `number` is back from a checkpoint, which undoes all later versions. */
function markUndone(tx: Transaction, stack: string, number: number): void {
  for (const { version, deployment } of historyOf(tx, stack)) {
    if (deployment && version.Number > number) {
      tx.update("deployment", { ...deployment, Undone: true });
    }
  }
}
