/**
 * After the loss of all machines, tells a person what no restore can bring back now: data and
 * services that need another node, and data and images without a backup.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";
import { nextTaskOf, serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { matches, parseConstraints } from "@/src/model/services/constraint.ts";
import { replicasOf } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { type AwaitedData, isReplica } from "@/src/model/data/volume_backup.ts";
import { servicesMounting } from "@/src/model/relations.ts";

/** The data that one lost node had in one volume or folder. */
export interface LostData {
  /** The volume's name or the folder's path. */
  readonly name: string;
  /** The lost `Node`, the `Slots` that used the data, and `BackupAt` if the data has a backup. */
  readonly data: AwaitedData;
}

/**
 * Names the data and the services that no present node can take.
 * @param unplanned the data that no restore brings back. If it has a backup, it lacks a node.
 */
export function missingNodes(view: View, unplanned: readonly LostData[]): string[] {
  const forData = unplanned.filter(({ data }) => data.BackupAt)
    .map(({ name, data }) => `${titleOf(name, data)} needs ${neededNode(view, data)}`);
  const waitingForData = unplanned.flatMap(({ data }) => data.Slots.map(serviceOfSlot));
  const forServices = specsWithTasks(view)
    .filter((spec) => !waitingForData.includes(spec.Name!) && !hasNode(view, spec))
    .map((spec) => `service ${spec.Name} needs an active node${constraintsText([spec])}`);
  return [...forData, ...forServices];
}

export function dataWithoutBackup(view: View, unplanned: readonly LostData[]): string[] {
  return unplanned.filter(({ data }) => !data.BackupAt).map(({ name, data }) => {
    const command = `fleet volume reset ${shellWord(name)}`;
    const lost = `${titleOf(name, data)} has no backup`;
    return servicesMounting(view, name).length > 0
      ? `${lost}: to start without it, run ${command}`
      : `${lost}, and no service mounts it now: to give it up, run ${command}`;
  });
}

/**
 * Names the images that services run, that only the cluster's registry had, and that no node has.
 */
export function imagesWithoutBackup(view: View): string[] {
  return controlFeatures(view).flatMap((feature) => feature.ownImages?.(view) ?? [])
    .filter(({ nodes, services }) => nodes.length === 0 && services.length > 0)
    .map(({ name, services }) => {
      const users = services.join(", ");
      return `image ${name} of ${users} has no backup: build it again with fleet up --build, or push it with fleet image push`;
    });
}

function titleOf(name: string, { Node, Slots }: AwaitedData): string {
  return `${dataTitle(name)} of ${Slots.filter(isReplica).join(", ") || Node}`;
}

/** Describes the node that must join before the data can be restored. */
function neededNode(view: View, { Node, Slots }: AwaitedData): string {
  // Data that no replica uses, as that of a global service, belongs to its node.
  if (!Slots.some(isReplica)) return `a node with the name ${Node}`;
  const tasks = Slots.flatMap((slot) => nextTaskOf(view, slot) ?? []);
  const specs = tasks.map(({ ServiceID }) => view.get("service", ServiceID!)!.Spec);
  const hasSeveralReplicas = specs.some((spec) => (replicasOf(spec) ?? 0) > 1);
  return `an active node${hasSeveralReplicas ? " of its own" : ""}${constraintsText(specs)}`;
}

const constraintsOf = (spec: ServiceSpec): readonly string[] =>
  spec.TaskTemplate?.Placement?.Constraints ?? [];

function constraintsText(specs: readonly ServiceSpec[]): string {
  const constraints = [...new Set(specs.flatMap(constraintsOf))];
  return constraints.length > 0 ? ` with ${constraints.join(" and ")}` : "";
}

/** The services that want tasks, by name. */
export const specsWithTasks = (view: View): ServiceSpec[] =>
  [...view.all("service")].map(({ Spec }) => Spec)
    .filter(({ Mode }) => Mode?.Replicated?.Replicas !== 0)
    .sort((a, b) => a.Name! < b.Name! ? -1 : 1);

/** Whether an active node meets the service's constraints. A global service needs none. */
function hasNode(view: View, spec: ServiceSpec): boolean {
  const constraints = parseConstraints(constraintsOf(spec));
  if (spec.Mode?.Global !== undefined) return true;
  return [...view.all("node")].some((node) =>
    (node.Spec.Availability ?? "active") === "active" &&
    constraints.every((constraint) => matches(constraint, node))
  );
}
