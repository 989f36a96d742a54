/**
 * Refuses a deployment that would start a service a second time on the same data, as after a rename
 * while the old service still runs. Two copies of a database that write to the same files destroy
 * them.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import type { StackPlan } from "@/src/core/stack/plan/plan.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import { areServers, isSecondWriter } from "@/src/model/data/second_writer.ts";
import { nameInFile, type Writer, writerOf } from "@/src/model/data/writer.ts";
import type { Service } from "@/src/model/services/service.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { SHARED_DATA_LABEL } from "@/src/model/data/volume.ts";
import { currentVersion } from "../../versions/core/history.ts";
import type { NeededMount } from "./needed_data.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { type NextWriter, nextWriter } from "./second_writers.ts";

/** The stack that is deployed, and the folder of its project. */
interface Project {
  readonly stack: string;
  readonly folder: string | undefined;
}

/**
 * One refusal for each existing service beside which a new task would be a second writer. There is
 * none for services of one file, which share data on purpose, or for those that share it already.
 * @param view the cluster after the deployment's writes
 * @param written each volume or folder to which a new task would write, with that task
 */
export function duplicateServiceRefusals(
  view: View,
  written: readonly NeededMount[],
  plan: Pick<StackPlan, "services" | "gone">,
  project: Project,
): string[] {
  // `gone` has the stack's services that the compose file no longer names.
  const goneIds = new Set(plan.gone.map(({ ID }) => ID));
  const isInFile = (service: Service): boolean =>
    stackOf(service) === project.stack && !goneIds.has(service.ID);
  const refusals: string[] = [];
  for (const need of written) {
    if (!beginsToWrite(need, plan.services)) continue;
    const next = nextWriter(view, need, project.folder);
    for (const other of servicesMounting(view, need.name)) {
      if (isInFile(other)) continue;
      const nodeId = nodeOfClash(view, need, next, other, project.stack);
      if (nodeId !== undefined) refusals.push(refusal(view, need, other, nodeId, project.stack));
    }
  }
  return [...new Set(refusals)];
}

const serviceName = ({ task }: NeededMount): string => task.ServiceAnnotations?.Name ?? "";

/** Whether the service writes to the data after the deployment, but not before. */
function beginsToWrite(need: NeededMount, services: StackPlan["services"]): boolean {
  const before = services.find(({ name }) => name === serviceName(need))?.current?.Spec;
  return Boolean(writerOf(need.task.Spec, need.name)) && !writerOf(before?.TaskTemplate, need.name);
}

/**
 * The id of the node on which the new task `next` would be a second writer beside the service
 * `other`. Undefined if the two would not meet on a node, or can share the data.
 */
function nodeOfClash(
  view: View,
  need: NeededMount,
  next: NextWriter,
  other: Service,
  stack: string,
): string | undefined {
  // A "writer" describes a container that writes to the data, for example by its image and command.
  const writer = writerOf(other.Spec.TaskTemplate, need.name, other.Spec.Name);
  if (!writer) return undefined;
  if (!mayRunSameProgram(next.writer, writer)) return undefined;
  const hasNoReplicas = other.Spec.Mode?.Replicated?.Replicas === 0;
  if (hasNoReplicas) return undefined;
  const nodeId = meetingNodeId(view, need, other);
  if (nodeId === undefined) return undefined;
  const existing = { ...writer, ...originOf(view, other, stack) };
  return isSecondWriter(next.writer, existing, next.isDatabaseOn(nodeId)) ? nodeId : undefined;
}

/** Different commands count only if both start a database's server, or run the same program. */
const mayRunSameProgram = (a: Writer, b: Writer): boolean =>
  a.command === b.command || areServers(a, b);

/** A possible node of the new task on which a replica of `other` has last used the data. */
function meetingNodeId(view: View, need: NeededMount, other: Service): string | undefined {
  const volume = view.get("volume", need.name);
  if (!volume) return undefined;
  const isReplicaOfOther = (slot: string): boolean => serviceOfSlot(slot) === other.Spec.Name;
  return need.nodeIds.find((id) => slotsWithDataOn(volume, id).some(isReplicaOfOther));
}

/**
 * The name and the project's folder of another stack's service, which can show that it is the same
 * service. A service of the deployed stack has been renamed, so its name says nothing.
 */
function originOf(
  view: View,
  service: Service,
  stack: string,
): Pick<Writer, "service" | "projectFolder"> {
  const otherStack = stackOf(service);
  if (!otherStack || otherStack === stack) return {};
  const projectFolder = currentVersion(view, otherStack)?.Folder?.Path;
  return { service: nameInFile(service.Spec), projectFolder };
}

function refusal(
  view: View,
  need: NeededMount,
  other: Service,
  nodeId: string,
  stack: string,
): string {
  const data = `${dataTitle(need.name)} on ${nameOfNode(view, nodeId)}`;
  const service = serviceName(need);
  const way = wayOut(stackOf(other), stack);
  return `the service ${other.Spec.Name} writes to ${data}, and ${service} would be a second writer: ${way}; if both may write there, list the mount in the label ${SHARED_DATA_LABEL}`;
}

/** The advice on how to get rid of the old service. `otherStack` is its stack, if it has one. */
function wayOut(otherStack: string | undefined, stack: string): string {
  if (otherStack === stack) {
    return "remove the old service with --remove-orphans (--prune for fleet stack deploy)";
  }
  if (!otherStack) return "remove it";
  return `deploy under its name with "fleet up -p ${shellWord(otherStack)}", or remove it`;
}
