import { nodeName } from "../../model/node.ts";
import { replicasOf } from "../../model/service.ts";
import type { Service } from "../../model/service.ts";
import { taskName } from "../../model/task.ts";
import type { Applied } from "../../model/view.ts";
import { backupEvent } from "../../features/volumes/core/backup_event.ts";
import { dataEvent } from "../../features/volumes/core/data_event.ts";
import { repoEvent } from "../../features/repos/core/repo_event.ts";

/**
 * The tables whose objects have `create`, `update` and `remove` events. Unlike Docker, fleet also
 * has these events for tasks.
 */
const CLUSTER_TYPES = ["service", "node", "secret", "config", "network", "task"];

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

/** Returns all events that a change produces. `nowMs` is used as the time of removal events. */
export function eventsOf(change: Applied, nowMs: number): ClusterEvent[] {
  const event = eventOf(change, nowMs);
  return event ? [event, ...runEvents(change, event)] : [];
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
function eventOf(change: Applied, nowMs: number): ClusterEvent | undefined {
  if (change.table === "volume") return volumeEvent(change);
  if (change.table === "repo") return ofRepo(change);
  if (!CLUSTER_TYPES.includes(change.table)) return undefined;
  const attributes = attributesOf(change);
  if (!attributes) return undefined;
  const ms = change.op === "remove"
    ? nowMs
    : Date.parse(change.op === "create" ? change.object.CreatedAt : change.object.UpdatedAt);
  return {
    Type: change.table,
    Action: change.op,
    Actor: { ID: change.object.ID, Attributes: attributes },
    scope: "swarm",
    time: Math.floor(ms / 1000),
    timeNano: ms * 1_000_000,
  };
}

function ofRepo(change: Applied<"repo">): ClusterEvent | undefined {
  const event = change.op === "remove" ? undefined : repoEvent(change);
  return event && {
    Type: "repo",
    Action: event.action,
    Actor: { ID: change.object.ID, Attributes: event.attributes },
    scope: "swarm",
    time: Math.floor(event.ms / 1000),
    timeNano: event.ms * 1_000_000,
  };
}

/**
 * The event for a change to a volume's data. Does not report the creation or removal of a volume,
 * because the engines already report both.
 */
function volumeEvent(change: Applied<"volume">): ClusterEvent | undefined {
  const event = change.op === "remove" ? undefined : backupEvent(change) ?? dataEvent(change);
  return event && {
    Type: "volume",
    Action: event.action,
    Actor: { ID: change.object.ID, Attributes: event.attributes },
    scope: "swarm",
    time: Math.floor(event.ms / 1000),
    timeNano: event.ms * 1_000_000,
  };
}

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
  if (change.table === "audit" || change.table === "image" || change.table === "volume") {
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
