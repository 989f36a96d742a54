/** Lets a new task run in the container that its slot has kept; see `src/model/containers/kept_containers.ts`. */
import { optionsOf } from "../../model/networks/endpoint_options.ts";
import { hasContainer } from "../../model/containers/kept_containers.ts";
import { timeMs, timeText } from "../../model/meta.ts";
import { withoutLength } from "../../model/networks/network.ts";
import { partOf } from "../../model/project_files/packed_files.ts";
import { servicesOnNetwork, tasksOnNetwork } from "../../model/relations.ts";
import { isOldAddress } from "../../model/networks/renumbering.ts";
import { generationOf } from "../../model/data/data_records.ts";
import type { Service } from "../../model/services/service.ts";
import type { TaskSpec } from "../../model/services/service_spec.ts";
import { sharingOf } from "../../model/services/sharing.ts";
import { endpointText, significant } from "../../model/services/significant_spec.ts";
import { isEvicted, type Task } from "../../model/tasks/task.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Change, View } from "../../model/view.ts";
import { placeOn } from "../data/location/places.ts";
import { canPublish } from "../../model/ports/publishing.ts";
import { mayKeepOriginals } from "../../model/project_files/originals.ts";

const placeOf = ({ Slot, NodeID }: Task): number | string | undefined => Slot ?? NodeID;

/** Returns a function that finds the task whose container suits a pending task of the service. */
export function keepersOf(view: View, service: Service): (task: Task) => Task | undefined {
  const newest = new Map<ReturnType<typeof placeOf>, Task>();
  for (const task of view.tasksOfService(service.ID)) {
    const isNewer = task.CreatedAt > (newest.get(placeOf(task))?.CreatedAt ?? "");
    if (isNewer && hasContainer(task)) newest.set(placeOf(task), task);
  }
  return (task) => {
    const old = newest.get(placeOf(task));
    if (!old?.Kept || !view.get("node", old.NodeID ?? "")) return undefined;
    // The container refers to one outside fleet by an id, and that one may have been replaced.
    const joinsPlain = sharingOf(old.Spec.ContainerSpec).some(({ kind }) => kind === "container");
    if (joinsPlain && !old.RunningAt && ["failed", "rejected"].includes(old.Status.State)) return;
    const isBeside = task.DesiredState !== "ready" && !isTerminal(old.Status.State) &&
      old.DesiredState === "running";
    const suits = !isBeside && isSameContainer(service, old, task) && hasItsAddresses(view, old) &&
      hasItsData(view, old) &&
      mayKeepOriginals(service, old, task);
    return suits ? old : undefined;
  };
}

/**
 * The task as it asks for a node: it may use the room of `old`, and prefers its node unless it moves
 * or that node has refused the last start.
 */
export function nearKeeper(task: Task, old: Task): Task {
  const isRefused = task.NotBefore !== undefined && old.RunningAt === undefined;
  const PreferredNodeID = task.PreferredNodeID ?? (isRefused || old.Relocate ? "" : old.NodeID);
  return {
    ...task,
    ...(PreferredNodeID && { PreferredNodeID }),
    ...(!isTerminal(old.Status.State) && { Replaces: old.ID, DesiredState: "ready" }),
  };
}

/** Whether the container of `old` is where the placed task would create its own, with its ports. */
export const isInPlace = (old: Task, placed: Task): boolean =>
  placeText(old) === placeText(placed) && canPublish(old, placed);

const placeText = ({ NodeID, Joins = [], GenericResources = [] }: Task): string =>
  JSON.stringify([NodeID, Joins.map(({ ContainerID }) => ContainerID), GenericResources]);

/**
 * The ended task `old` takes the place of `placed`, because the container's name, labels, form and
 * addresses are those of `old`. If `old` had failed, `placed` becomes the record of that failure.
 */
export function revival(old: Task, placed: Task, nowMs: number): Change[] {
  const { ID, Version, NetworksAttachments, Status: { ContainerStatus, ...end } } = old;
  const hasFailed = ["failed", "rejected"].includes(end.State) && !isEvicted(old);
  const { Plain: _form, Publishing: _ports, ...successor } = placed;
  const revived: Task = {
    ...successor,
    ...(old.Plain && { Plain: true }),
    ...(old.Publishing && { Publishing: old.Publishing }),
    ...{ ID, Version, ...(NetworksAttachments && { NetworksAttachments }) },
    ...(placed.Originals && { Originals: { ...placed.Originals, Files: [] } }),
    ...(old.Originals && { Originals: old.Originals }),
    ...(hasFailed && placed.Replaces === ID && { Replaces: placed.ID }),
    Status: {
      ...placed.Status,
      RevivedAt: timeText(Math.max(nowMs, (timeMs(end.RevivedAt) || 0) + 1)),
      ContainerStatus: { ContainerID: ContainerStatus!.ContainerID! },
    },
  };
  const { Kept: _, NetworksAttachments: __, ...past } = old;
  const record: Task = {
    ...{ ...past, ID: placed.ID, Version: placed.Version },
    DesiredState: old.DesiredState === "remove" ? "remove" : "shutdown",
    Status: { ...end, ContainerStatus: { ExitCode: ContainerStatus!.ExitCode ?? 0 } },
  };
  // The two also exchange their ages, because the newest task says what a slot has done.
  return [
    { op: "update", table: "task", object: revived, createdAt: placed.CreatedAt },
    hasFailed
      ? { op: "update", table: "task", object: record, createdAt: old.CreatedAt }
      : { op: "remove", table: "task", id: placed.ID },
  ];
}

function isSameContainer({ RestartsFrom = Infinity }: Service, old: Task, task: Task): boolean {
  if (old.Plain && !task.Plain) return false;
  const counts = [old, task].map(({ Spec }) => Spec.ForceUpdate ?? 0);
  return (counts[0] === counts[1] || Math.min(...counts) >= RestartsFrom) &&
    containerText(old) === containerText(task);
}

/** Whether the service has only been restarted since this task, perhaps with edited files. */
export function isOnlyRestarted({ RestartsFrom = Infinity, Spec }: Service, task: Task): boolean {
  const text = (spec: TaskSpec): string => JSON.stringify(containerOf(spec));
  return (task.Spec.ForceUpdate ?? 0) >= RestartsFrom &&
    text(task.Spec) === text(Spec.TaskTemplate ?? {});
}

const containerOf = (spec: TaskSpec): unknown =>
  significant({ ...withoutContents(spec), ForceUpdate: 0 }, true);

const containerText = ({ Spec, EndpointSpec, NetworksAttachments = [] }: Task): string =>
  JSON.stringify([
    containerOf(Spec),
    endpointText(EndpointSpec),
    NetworksAttachments.map(({ NetworkID }) => NetworkID),
  ]);

/** Each start writes the files anew, so only their places belong to the container. */
function withoutContents(spec: TaskSpec): TaskSpec {
  const { Secrets = [], Configs = [], ...container } = spec.ContainerSpec ?? {};
  return {
    ...spec,
    ContainerSpec: {
      ...container,
      Secrets: Secrets.filter(({ File }) => !partOf(File?.Name)?.part)
        .map((use) => use.File?.Name ? { File: use.File } : use),
      Configs: Configs.map((use) => use.File?.Name ? { File: use.File } : use),
    },
  };
}

/** A new subnet takes the addresses of an ended task, and so does a request for one of them. */
function hasItsAddresses(view: View, { ServiceID, NetworksAttachments = [] }: Task): boolean {
  return NetworksAttachments.every(({ NetworkID, Addresses: [address] = [] }) => {
    if (address === undefined) return true;
    const network = view.get("network", NetworkID);
    if (!network || network.Next || isOldAddress(network, address)) return false;
    const isAsked = [...servicesOnNetwork(view, NetworkID)].some(({ ID, Spec }) =>
      ID !== ServiceID &&
      Spec.TaskTemplate?.Networks?.some((use) =>
        use.Target === NetworkID && optionsOf(use).ipv4_address === withoutLength(address)
      )
    );
    return !isAsked &&
      ![...tasksOnNetwork(view, NetworkID)].some((other) =>
        other.ServiceID !== ServiceID && !isTerminal(other.Status.State) &&
        other.NetworksAttachments?.some((on) =>
          on.NetworkID === NetworkID && on.Addresses?.includes(address)
        )
      );
  });
}

/**
 * False if a restore or a move has given the node other data since the task's end. A container can
 * hold a part of the old data, such as the write-ahead log of an SQLite file that is mounted alone.
 */
function hasItsData(view: View, old: Task): boolean {
  if (!isTerminal(old.Status.State)) return true;
  return dataNames(old).every((name) => {
    const users = placeOn(view.get("volume", name), old.NodeID!)?.Users ?? [];
    return generationOf(users) <= (old.Status.AppliedAt ?? "");
  });
}
