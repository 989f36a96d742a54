import { timeMs, timeText } from "../../model/meta.ts";
import { isPlain } from "../../model/containers/plain.ts";
import { attachmentsOf, ingressOf } from "../../model/tasks/attachments.ts";
import type { Service } from "../../model/services/service.ts";
import type { Task, TaskStatus } from "../../model/tasks/task.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { checksEarly } from "./early_checks.ts";
import type { Situation } from "./outcome.ts";
import { isOfVersion } from "./restart.ts";
import type { Network } from "../../model/networks/network.ts";
import { isLan } from "../../model/networks/node_networks.ts";
import { originalsOfNextTask } from "../../model/project_files/originals.ts";
import { editsOfNextTask } from "../../model/project_files/stored_edits.ts";
import { specOfSlot } from "../data/location/slots.ts";

/**
 * For this long after a service was changed, its new tasks belong to the trace of the request that
 * changed it.
 */
const TRACE_LASTS_MS = 60 * 60_000;

/** The slot or node of a new task. */
export interface Place {
  readonly slot?: number;
  /** Only for global services, whose tasks belong to one node from the start. */
  readonly nodeId?: string;
}

export function placeOf(task: Task, global: boolean): Place {
  if (global) return task.NodeID === undefined ? {} : { nodeId: task.NodeID };
  return task.Slot === undefined ? {} : { slot: task.Slot };
}

/** Creates a task; `more` overrides the fields that are derived from the service. */
export function newTask(
  situation: Situation,
  service: Service,
  place: Place,
  more: Partial<Task>,
): Task {
  const { view, nowMs } = situation;
  const logDriver = service.Spec.TaskTemplate?.LogDriver ??
    clusterOf(view)?.Spec.TaskDefaults?.LogDriver;
  const attachments = attachmentsOf(view, service);
  const Originals = originalsOfNextTask(service);
  const StoredEdits = editsOfNextTask(service);
  const before = view.get("task", more.Replaces ?? "");
  const now = timeText(nowMs);
  return {
    ID: situation.newId(),
    Version: { Index: 0 },
    CreatedAt: now,
    UpdatedAt: now,
    Spec: specOfSlot(view, service.Spec, place.slot ?? place.nodeId),
    ServiceID: service.ID,
    ...(place.slot === undefined ? {} : { Slot: place.slot }),
    ...(place.nodeId === undefined ? {} : { NodeID: place.nodeId }),
    Status: { Timestamp: now, ...initialState(view, service) },
    DesiredState: "running",
    SpecVersion: service.SpecVersion ?? { Index: 0 },
    ServiceAnnotations: { Name: service.Spec.Name ?? "", Labels: service.Spec.Labels ?? {} },
    ...(service.Spec.EndpointSpec ? { EndpointSpec: service.Spec.EndpointSpec } : {}),
    ...(service.JobStatus ? { JobIteration: service.JobStatus.JobIteration } : {}),
    ...(Originals ? { Originals } : {}),
    ...(StoredEdits ? { StoredEdits } : {}),
    ...(logDriver ? { LogDriver: logDriver } : {}),
    ...(attachments.length > 0 ? { NetworksAttachments: attachments } : {}),
    ...(isPlain(service.Spec) ? { Plain: true } : {}),
    ...(checksEarly(view, service, before) ? { ChecksEarly: true } : {}),
    ...(isTraced(situation, service, more) ? { Trace: service.Trace } : {}),
    ...more,
  };
}

/**
 * True if the new task belongs to the trace of the request that last changed its service. A task
 * that replaces an earlier task with the same spec is not part of that trace: it was created
 * because the earlier task ended or moved, not because of the request.
 */
function isTraced(
  { view, nowMs }: Situation,
  service: Service,
  { RestartCount = 0, Replaces }: Partial<Task>,
): boolean {
  if (service.Trace === undefined || RestartCount > 0) return false;
  const before = Replaces === undefined ? undefined : view.get("task", Replaces);
  if (before && isOfVersion(service, before)) return false;
  return nowMs - timeMs(service.UpdatedAt) < TRACE_LASTS_MS;
}

/**
 * Returns the first state of a new task. A task that needs addresses waits for the allocator. Any
 * other task waits for the scheduler.
 */
function initialState(view: View, service: Service): Pick<TaskStatus, "State" | "Message"> {
  const attached = (service.Spec.TaskTemplate?.Networks ?? []).some(({ Target }) => {
    const network = Target === undefined ? undefined : view.get("network", Target);
    return network !== undefined && needsAllocation(network);
  });
  return attached || ingressOf(view, service) !== undefined
    ? { State: "new", Message: "created" }
    : { State: "pending", Message: "pending task scheduling" };
}

/**
 * True if the cluster assigns the addresses on this network. On a network that is local to one
 * engine, that engine assigns the addresses.
 */
function needsAllocation(network: Network): boolean {
  return (network.Spec.Driver?.Name || "overlay") === "overlay" || isLan(network.Spec);
}

/** Returns the routing mesh's network if the service publishes ports or is served by the proxy. */
