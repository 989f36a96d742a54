import { nodeName } from "../../model/nodes/node.ts";
import { replicasOf, type Service } from "../../model/services/service.ts";
import { taskName } from "../../model/tasks/task.ts";
import type { Applied, ChangeEvent } from "../../model/view.ts";
import type { TableName } from "../../model/objects.ts";

/** A scheduled run produces an event when it enters one of these states. */
const REPORTED: readonly string[] = ["failed", "missed", "skipped"];

/** An event as `GET /events` returns it. */
export interface ClusterEvent {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: Record<string, string> };
  readonly scope: "swarm";
  readonly time: number;
  readonly timeNano: number;
}

export interface EventFeature {
  /**
   * For a table: the event of a created or updated object, if there is one. If several features
   * have an event for one change, the feature that is listed last wins.
   */
  readonly events?: { readonly [T in TableName]?: (change: Applied<T>) => ChangeEvent | undefined };
}

/** Returns all events that a change produces. `nowMs` is used as the time of removal events. */
export function eventsOf(
  change: Applied,
  nowMs: number,
  features: readonly EventFeature[],
): ClusterEvent[] {
  const found = kernelEvent(change, nowMs) ?? featureEvent(change, features);
  if (!found) return [];
  const event: ClusterEvent = {
    Type: change.table,
    Action: found.action,
    Actor: { ID: change.object.ID, Attributes: found.attributes },
    scope: "swarm",
    time: Math.floor(found.ms / 1000),
    timeNano: found.ms * 1_000_000,
  };
  return [event, ...runEvents(change, event)];
}

/**
 * Returns an event for each scheduled run that is newly marked as failed, missed or skipped in this
 * service update.
 */
function runEvents(change: Applied, event: ClusterEvent): ClusterEvent[] {
  if (change.table !== "service" || change.op !== "update") return [];
  const before = change.previous?.Schedule?.Runs ?? [];
  return (change.object.Schedule?.Runs ?? []).flatMap((run) => {
    const { Due, State, Index, Count, Err } = run;
    const old = before.find((other) => other.Due === Due && other.Index === Index);
    if (!REPORTED.includes(State) || (old?.State === State && old.Count === Count)) return [];
    const { name = "" } = event.Actor.Attributes;
    return [{
      ...event,
      Action: `run_${State}`,
      Actor: {
        ID: event.Actor.ID,
        Attributes: {
          name,
          due: run.Until ?? Due,
          ...(Count === undefined ? {} : { count: String(Count - (old?.Count ?? 0)) }),
          ...(Err === undefined ? {} : { error: Err }),
        },
      },
    }];
  });
}

/**
 * The event that a change produces, or undefined for internal changes. A removal event gets `nowMs`
 * as its time, because objects have timestamps only for their creation and their last update.
 */
function kernelEvent(change: Applied, nowMs: number): ChangeEvent | undefined {
  const attributes = attributesOf(change);
  if (!attributes) return undefined;
  const ms = change.op === "remove"
    ? nowMs
    : Date.parse(change.op === "create" ? change.object.CreatedAt : change.object.UpdatedAt);
  return { action: change.op, attributes, ms };
}

function featureEvent(change: Applied, features: readonly EventFeature[]): ChangeEvent | undefined {
  if (change.op === "remove") return undefined;
  return features.map(({ events }) => events?.[change.table]?.(change as never)).findLast(Boolean);
}

/** Undefined if the change has no event. Unlike Docker, fleet also has events for tasks. */
function attributesOf(change: Applied): Record<string, string> | undefined {
  if (change.table === "node") {
    const { object: node, previous: before } = change;
    const changed = before
      ? {
        ...pair("state", before.Status.State, node.Status.State),
        ...pair("availability", before.Spec.Availability, node.Spec.Availability),
        ...pair("role", before.Spec.Role, node.Spec.Role),
      }
      : {};
    return { name: nodeName(node), ...changed };
  }
  if (change.table === "service") {
    const { object: service, previous: before } = change;
    const image = ({ Spec }: Service) => Spec.TaskTemplate?.ContainerSpec?.Image;
    const changed = before
      ? {
        ...pair("image", image(before), image(service)),
        ...pair("replicas", String(replicasOf(before.Spec)), String(replicasOf(service.Spec))),
        ...pair("updatestate", before.UpdateStatus?.State, service.UpdateStatus?.State),
      }
      : {};
    return { name: service.Spec.Name ?? "", ...changed };
  }
  if (change.table === "task") {
    const { object: task, previous: before } = change;
    if (
      before && before.Status.State === task.Status.State &&
      // If the reason why a task cannot be scheduled changes, report an event even though the
      // task's state stays the same.
      before.Status.Err === task.Status.Err &&
      before.DesiredState === task.DesiredState
    ) return undefined;
    return {
      name: taskName(task),
      service: task.ServiceAnnotations?.Name ?? "",
      state: task.Status.State,
      desired: task.DesiredState,
      ...(task.NodeID ? { node: task.NodeID } : {}),
      ...(task.Status.Err ? { error: task.Status.Err } : {}),
    };
  }
  if (change.table !== "secret" && change.table !== "config" && change.table !== "network") {
    return undefined;
  }
  return { name: change.object.Spec.Name ?? "" };
}

function pair(
  key: string,
  before: string | undefined,
  after: string | undefined,
): Record<string, string> {
  if (before === after) return {};
  return {
    ...(before === undefined ? {} : { [`${key}.old`]: before }),
    ...(after === undefined ? {} : { [`${key}.new`]: after }),
  };
}
