/**
 * Makes a deployment replace a container that lacks its originals, although its spec is unchanged.
 */
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { mountsInPlace } from "@/src/model/containers/plain.ts";
import {
  copyIds,
  includesAll,
  isMountable,
  matchingOriginals,
} from "@/src/model/project_files/originals.ts";
import type { Originals } from "@/src/model/project_files/originals_schema.ts";
import { editsInUse } from "@/src/model/project_files/stored_edits.ts";
import { forced, type Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { StackOriginals } from "./planned_originals.ts";

/**
 * Changes the plan so that it replaces a container that lacks the planned originals. Such a
 * container has copies, as after a rollback, or the files of another folder. A service without any
 * record of originals keeps its plan.
 */
export function backToOriginals(
  view: View,
  plan: ServicePlan,
  planned: StackOriginals,
): ServicePlan {
  const service = view.byName("service", plan.name);
  const wanted = planned[plan.name];
  if (!service?.Originals || !wanted) return plan;
  const lacksOriginals = hasContainerOn(view, service, wanted.NodeID, plan.spec) &&
    !mountsAlready(service, wanted);
  if (!lacksOriginals && !keepsEdits(view, service, plan)) return plan;
  const after = `${lacksOriginals ? "mounted" : "copied"} from the project's folder`;
  return {
    ...plan,
    step: "update",
    // Originals are no part of the spec, so only `ForceUpdate` makes the service replace its tasks.
    spec: forced(plan.spec),
    changes: [...plan.changes, { field: "files", before: "", after, replaces: true }],
    replaces: plan.current?.tasks ?? 0,
  };
}

/**
 * Whether the plan would keep a container on another node that has a stored edit. The project's
 * file then equals its copy again, so a person has taken the edit back.
 */
function keepsEdits(view: View, service: Service, plan: ServicePlan): boolean {
  if (plan.changes.some(({ replaces }) => replaces)) return false;
  return [...view.tasksOfService(service.ID)]
    .some((task) => task.DesiredState === "running" && editsInUse(view, task).length > 0);
}

/**
 * Whether the node has a container of the service that outlives its task (`Kept`), and that could
 * mount originals. That is so if it has the form that Compose makes (`Plain`), or if the spec
 * `next` allows originals.
 */
function hasContainerOn(view: View, service: Service, nodeId: string, next: ServiceSpec): boolean {
  const canMount = mountsInPlace(next);
  return [...view.tasksOfService(service.ID)]
    .some((task) => (task.Plain || canMount) && task.Kept && task.NodeID === nodeId);
}

/**
 * Whether the service's present originals include all wanted files. A wanted file at a new target
 * does not count, because it changes the spec anyway.
 */
function mountsAlready(service: Service, wanted: Originals): boolean {
  const container = service.Spec.TaskTemplate?.ContainerSpec;
  const copyIdByTarget = copyIds(container);
  const wantedFiles = wanted.Files
    .filter((file) => isMountable(file) && copyIdByTarget.has(file.Target));
  const isSameNode = service.Originals?.NodeID === wanted.NodeID;
  const mountedFiles = isSameNode ? matchingOriginals(service.Originals, container) : [];
  return includesAll(mountedFiles, wantedFiles);
}
