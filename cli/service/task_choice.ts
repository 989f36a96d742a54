import { FleetError } from "@/src/base/errors.ts";
import type { ApiNode, ApiService, ApiTask } from "@/src/client/api_types.ts";
import { type ApiClient, ignoreMissing } from "@/src/client/client.ts";
import { orDidYouMean } from "../nearest.ts";
import { segment } from "@/src/client/query.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";

/** An error message lists at most this many running tasks. */
const MAX_NAMED = 5;

/** A running task and the id of its container. */
export interface RunningTask {
  readonly task: ApiTask;
  readonly container: string;
}

/**
 * Finds a running task. `reference` is one of:
 * - a service, which selects its running task with the lowest slot
 * - a slot, such as `web.2`
 * - a service on a node, such as `web.h2`
 * - a task's id or name
 * @throws FleetError not-found
 */
export async function chooseTask(client: ApiClient, reference: string): Promise<RunningTask> {
  const service = await find<ApiService>(client, "services", reference);
  if (service) {
    const [first] = await running(client, service);
    if (first) return first;
    const name = service.Spec.Name;
    throw new FleetError(
      "not-found",
      `no task of service ${name} runs: see "fleet service ps ${name}"`,
    );
  }
  const task = await find<ApiTask>(client, "tasks", reference);
  if (task) {
    const state = task.Status?.State ?? "new";
    const found = inContainer(task);
    if (found) return found;
    throw new FleetError("not-found", `task ${reference} does not run: it is ${state}`);
  }
  return await atPlace(client, reference);
}

/**
 * Finds a task by `SERVICE.SLOT`, `SERVICE.HOSTNAME` or `SERVICE.NODE_ID`, each with or without
 * `.TASK_ID`. Service names and hostnames may contain dots.
 */
async function atPlace(client: ApiClient, reference: string): Promise<RunningTask> {
  for (let dot = reference.lastIndexOf("."); dot > 0; dot = reference.lastIndexOf(".", dot - 1)) {
    const service = await find<ApiService>(client, "services", reference.slice(0, dot));
    if (!service) continue;
    const place = reference.slice(dot + 1);
    const tasks = await running(client, service);
    const nodes = await client.get<ApiNode[]>("/nodes");
    const hostnames = new Map(nodes.map((node) => [node.ID, node.Description?.Hostname ?? ""]));
    const found = tasks.find(({ task }) => {
      const node = task.NodeID ?? "";
      const names = [task.Slot ? `${task.Slot}` : "", hostnames.get(node) ?? "", node];
      return names.some((name) =>
        name !== "" && (name === place || `${name}.${task.ID}` === place)
      );
    });
    if (found) return found;
    const places = tasks.map(({ task }) => task.Slot || hostnames.get(task.NodeID ?? ""));
    const named = places.slice(0, MAX_NAMED).map((at) => `${service.Spec.Name}.${at}`).join(", ");
    const more = places.length > MAX_NAMED ? ` and ${places.length - MAX_NAMED} more` : "";
    throw new FleetError(
      "not-found",
      `no task runs at ${reference}: ${named === "" ? "none of the service does" : named + more}` +
        `${named === "" ? "" : places.length === 1 ? " does" : " do"}`,
    );
  }
  const services = await client.get<ApiService[]>("/services");
  const names = services.map(({ Spec }) => Spec.Name ?? "");
  throw new FleetError(
    "not-found",
    `no such service or task: ${reference}${orDidYouMean(reference, names, "fleet ps")}`,
  );
}

/** A service's running tasks, sorted by slot, or by node id for a global service. */
async function running(client: ApiClient, service: ApiService): Promise<RunningTask[]> {
  const filters = JSON.stringify({
    service: { [service.ID]: true },
    // The desired state of a job's task is `complete`, even while the task runs.
    "desired-state": { running: true, complete: true },
  });
  const tasks = await client.get<ApiTask[]>("/tasks", { query: { filters } });
  return tasks.flatMap((task) => inContainer(task) ?? [])
    .sort(({ task: a }, { task: b }) =>
      (a.Slot ?? 0) - (b.Slot ?? 0) || ((a.NodeID ?? "") < (b.NodeID ?? "") ? -1 : 1)
    );
}

function inContainer(task: ApiTask): RunningTask | undefined {
  const container = task.Status?.ContainerStatus?.ContainerID;
  return task.Status && isUp(task.Status) && container ? { task, container } : undefined;
}

function find<T>(client: ApiClient, kind: string, reference: string): Promise<T | undefined> {
  return client.get<T>(`/${kind}/${segment(reference)}`).catch(ignoreMissing);
}
