/**
 * The small reads and writes that all parts of a safe update share: the stack's row in the table
 * "update", its services, and their holds.
 */
import { controlFeatures } from "@/src/core/control/feature.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { type Job, type StackUpdates, updateJobOf } from "../model/update.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { printable, printableSentence } from "@/src/base/printable.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import type { DeploymentOrder } from "@/src/features/stacks/plan/deploy_arguments.model.ts";
import { savedNetwork } from "@/src/model/networks/shared_networks.ts";
import { sourcesOf } from "@/src/core/data/failover/copied_sets.ts";
import { placeOn } from "@/src/core/data/location/places.ts";

type Fields = {
  readonly [K in Exclude<keyof StackUpdates, "ID">]?: StackUpdates[K] | undefined;
};

/** Creates the stack's record or changes some of its fields. `undefined` removes a field. */
export function changeRecord(tx: Transaction, stack: string, fields: Fields): void {
  const old = tx.get("update", stack);
  const entries = Object.entries({ Settings: {}, ...old, ID: stack, ...fields })
    .filter(([, value]) => value !== undefined);
  const record = Object.fromEntries(entries) as StackUpdates;
  if (old) tx.update("update", record);
  else tx.create("update", record);
}

/** The stack's services by name, with the "one-offs": the containers of `fleet compose run`. */
export const servicesAndOneOffsOf = (view: View, stack: string): Service[] =>
  [...view.all("service")]
    .filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === stack)
    .sort((a, b) => a.Spec.Name! < b.Spec.Name! ? -1 : 1);

export const servicesOf = (view: View, stack: string): Service[] =>
  servicesAndOneOffsOf(view, stack).filter(({ OneOff }) => !OneOff);

/** Gives the services this hold. `undefined` removes their hold. */
export function setHold(
  tx: Transaction,
  services: readonly Service[],
  Hold: Service["Hold"],
): void {
  for (const { ID } of services) {
    const { Hold: oldHold, KeepsProgram: _, ...service } = tx.get("service", ID)!;
    if (oldHold !== Hold) tx.update("service", { ...service, ...(Hold && { Hold }) });
  }
}

/** Whether the job's checkpoint has any volume or folder. */
export const hasData = (job: Job): boolean => job.Before.Parts.length > 0;

/** Whether standby copies on another node have replaced all data of the job's checkpoint. */
export function hasFailedOver(view: View, job: Job): boolean {
  return hasData(job) && job.Before.Parts.every(({ Name, NodeID }) => {
    const volume = view.get("volume", Name);
    const place = volume && placeOn(volume, sourcesOf(volume)[0] ?? "");
    return place?.FromCopy !== undefined && !place.Adopting && place.NodeID !== NodeID;
  });
}

/** The hooks of the feature "volumes", which finds and reserves the data of a checkpoint. */
export const checkpointHooks = (view: View) =>
  controlFeatures(view).find(({ checkpoints }) => checkpoints)!.checkpoints!;

/** Replaces the target of each network in the spec. If `change` returns undefined, it stays. */
function mapNetworks(
  spec: ServiceSpec,
  change: (target: string) => string | undefined,
): ServiceSpec {
  const Networks = spec.TaskTemplate?.Networks?.map(({ Target = "", ...use }) => (
    { ...use, Target: change(Target) ?? Target }
  ));
  return Networks ? { ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks } } : spec;
}

/** A checkpoint stores networks by name, because their ids do not outlast `fleet down`. */
export const withNetworkNames = (view: View, spec: ServiceSpec): ServiceSpec =>
  mapNetworks(spec, (id) => view.get("network", id)?.Spec.Name);
export const withNetworkIds = (view: View, spec: ServiceSpec): ServiceSpec =>
  mapNetworks(spec, (name) => savedNetwork(view, name)?.ID);

/** The tasks that may still write. A node that is down stops its own tasks when it is back. */
export const liveTasks = (view: View, service: Service): Task[] =>
  [...view.tasksOfService(service.ID)].filter(({ Status, NodeID = "" }) =>
    !isTerminal(Status.State) && view.get("node", NodeID)?.Status.State !== "down"
  );

/**
 * Removes the job and its holds, so that the services accept changes again. `areStopped` says that
 * the job has stopped all tasks of the stack.
 */
export function releaseServices(
  tx: Transaction,
  stack: string,
  { areStopped }: { areStopped: boolean },
): void {
  const job = updateJobOf(tx, stack);
  if (job) tx.remove("job", job.ID);
  for (const { Hold: _, KeepsProgram: __, UpdateStatus, ...service } of servicesOf(tx, stack)) {
    // A stopped service has no rollout to continue.
    tx.update("service", { ...service, ...(UpdateStatus && !areStopped && { UpdateStatus }) });
  }
}

/** The job's claim on the checkpoint's volumes and folders, which keeps other jobs away. */
export const reservationOf = (stack: string, job: Job) => ({
  stack,
  id: job.ID,
  parts: job.Before.Parts,
});

const MAX_REASON_CHARS = 1_000;

/** Makes a text from a node or a container fit to be stored and shown. */
export const shortSentence = (text: string): string =>
  printableSentence(text).slice(0, MAX_REASON_CHARS);

/** Makes the end of a log from a node fit to be stored and shown. Its lines stay apart. */
export const shortLog = (text: string): string => printable(text).slice(-MAX_REASON_CHARS);

/** A stack's new version with the files of an earlier one. `Output` describes it in the history. */
export function versionWithFilesOf(
  { File, Project, Overrides, Folder, Base, Protection, Standby }: Version,
  Output: string,
): DeploymentOrder["version"] {
  return {
    File,
    Warnings: [],
    Output,
    ...(Base && { Base }),
    ...(Project && { Project }),
    ...(Overrides && { Overrides }),
    ...(Folder && { Folder }),
    ...(Protection && { Protection }),
    ...(Standby && { Standby }),
  };
}
