/**
 * Shows the running containers of other nodes' tasks in the list and the events of containers. With
 * them, a tool that was written for one engine sees the whole cluster.
 */
import { timeMs } from "../../../model/meta.ts";
import { type Task, taskName } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import type { Backend } from "../../backend.ts";
import type { ClusterEvent } from "../../events/cluster_event.ts";
import { type EventQuery, isWanted, readEventQuery } from "../../events/event_query.ts";
import { mergeEvents } from "../../events/merge_events.ts";
import { apiPath } from "../../front/route_choice.ts";
import { isUp } from "../../../model/tasks/task_restarts.ts";
import { joinedNetworks } from "../../../model/ports/mesh_attachment.ts";
import { learnPorts, portsOf } from "./remote_ports.ts";

type App = (request: Request) => Promise<Response>;
type LabelsOf = (task: Task) => Record<string, string>;

export function withClusterContainers(app: App, backend: Backend, labelsOf: LabelsOf): App {
  return async (request) => {
    const url = new URL(request.url);
    const path = apiPath(url.pathname);
    const { manager, nodeId } = backend.localState();
    if (!manager || request.method !== "GET" || !["/containers/json", "/events"].includes(path)) {
      return await app(request);
    }
    const ended = new AbortController();
    const signal = AbortSignal.any([request.signal, ended.signal]);
    const answer = await app(new Request(request, { signal }));
    if (!answer.ok || !answer.body) return answer;
    const query = readEventQuery((name) => url.searchParams.get(name) ?? undefined);
    if (path === "/events") {
      const follow = (tell: (event: ClusterEvent) => void) =>
        backend.watch((changes) => {
          for (const { table, op, object, previous } of changes) {
            if (table !== "task") continue;
            const runs = op !== "remove" && isShown(object, nodeId);
            const ran = isShown(op === "remove" ? object : previous, nodeId);
            // A new status of a running task can be a change of its health.
            if (runs === ran && !(runs && hasNewStatus(object, previous!))) continue;
            const event = eventOf(object, runs ? "start" : "die", labelsOf(object));
            if (isWanted(event, query)) tell(event);
          }
        });
      const options = { engine: answer.body, past: [], follow, abort: () => ended.abort() };
      return new Response(mergeEvents(options), { headers: answer.headers });
    }
    const local = await answer.json() as unknown[];
    const { value: found } = await backend.read((view) =>
      [...view.all("task")].filter((task) => isShown(task, nodeId))
        .map((task) => ({ task, container: listed(view, task, labelsOf(task)) }))
        .filter(({ container }) => passes(container, query))
    );
    await learnPorts(backend, found.map(({ task }) => task));
    const remote = found.map(({ task, container }) => ({ ...container, Ports: portsOf(task) }));
    const limit = Number(url.searchParams.get("limit"));
    return Response.json([...local, ...remote].slice(0, limit > 0 ? limit : undefined));
  };
}

/** The task of a lost node keeps its state, but is no longer wanted. */
const isShown = (task: Task | undefined, nodeId: string): boolean =>
  task?.ServiceID !== undefined && task.NodeID !== nodeId && isUp(task.Status) &&
  task.DesiredState === "running" && /^[0-9a-f]{64}$/.test(idOf(task));

const idOf = ({ Status }: Task): string => Status.ContainerStatus?.ContainerID ?? "";

const hasNewStatus = (task: Task, before: Task): boolean =>
  JSON.stringify(task.Status) !== JSON.stringify(before.Status);

function eventOf(task: Task, Action: string, labels: Record<string, string>): ClusterEvent {
  const [id, from, ms] = [idOf(task), task.Spec.ContainerSpec?.Image ?? "", Date.now()];
  return {
    // Clients of older API versions read these three fields.
    ...{ status: Action, id, from },
    Type: "container",
    Action,
    Actor: { ID: id, Attributes: { ...labels, image: from, name: taskName(task) } },
    scope: "swarm",
    time: Math.floor(ms / 1000),
    timeNano: ms * 1e6,
  };
}

function listed(view: View, task: Task, Labels: Record<string, string>) {
  const { Image = "", Command = [], Args = [] } = task.Spec.ContainerSpec ?? {};
  const networks = joinedNetworks(task).map(({ NetworkID, Addresses }) => {
    const [IPAddress = "", bits = 0] = Addresses?.[0]?.split("/") ?? [];
    const name = view.get("network", NetworkID)?.Spec.Name ?? NetworkID;
    return [name, { NetworkID, IPAddress, IPPrefixLen: Number(bits) }] as const;
  });
  return {
    Id: idOf(task),
    Names: [`/${taskName(task)}`],
    Image,
    ImageID: "",
    Command: [...Command, ...Args].join(" "),
    Created: Math.floor(timeMs(task.CreatedAt) / 1000),
    Labels,
    State: "running",
    Status: "Up",
    HostConfig: { NetworkMode: "default" },
    NetworkSettings: { Networks: Object.fromEntries(networks) },
    Mounts: [],
  };
}

/** A filter that only the container's engine can answer leaves the container out. */
function passes(container: ReturnType<typeof listed>, { filters }: EventQuery): boolean {
  const { Id, Names, Labels, NetworkSettings } = container;
  const isOn = (value: string): boolean =>
    Object.entries(NetworkSettings.Networks)
      .some(([name, { NetworkID }]) => name === value || NetworkID.startsWith(value));
  const labels = Object.entries(Labels).flatMap(([key, value]) => [key, `${key}=${value}`]);
  return [...filters].every(([key, values]) => {
    if (key === "label") return values.every((value) => labels.includes(value));
    if (key === "id") return values.some((value) => Id.startsWith(value));
    if (key === "name") return values.some((value) => Names[0]!.includes(value));
    if (key === "network") return values.some(isOn);
    if (key === "is-task") return values.includes("true");
    return key === "status" && values.includes("running");
  });
}
