import type { Context, Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { textOf } from "../../../base/http/answer.ts";
import { createExec, type OpenRequest } from "../../../base/http/exec.ts";
import { parseExactJson, parseJson } from "../../../base/parse_json.ts";
import { runPool } from "../../../base/worker_pool.ts";
import { controlFeatures } from "../../../core/control/feature.ts";
import { isPredefined } from "../../../core/control/networks.ts";
import { callNode } from "../../../model/calls/call_node.ts";
import { CONTAINER_NAME_LABEL } from "../../../model/stacks/compose_labels.ts";
import { composeName } from "../../../model/containers/container_name.ts";
import { KERNEL_CALLS } from "../../../model/calls/kernel_calls.ts";
import { nodeName } from "../../../model/nodes/node.ts";
import { type Task, taskName } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import type { Backend } from "../../backend.ts";
import { answerOfNode, nodeLink } from "../../node_answer.ts";
import { withReason } from "../../logs/frames.ts";
import { readerOf } from "../../streamed.ts";
import { type EngineFetch, passOn, targetOf } from "../../engine_fetch.ts";
import { STREAM_HEADER } from "../../front/front.ts";
import type { NetworkIds } from "./network_ids.ts";
import { type EngineContainer, withShownContainers } from "./shown_containers.ts";

const ENGINE_TIMEOUT_MS = 5_000;
const NODES_TIMEOUT_MS = 2_000;
const MAX_ASKED = 16;
const MAX_INSPECT_BYTES = 32 * 1024 * 1024;
const NAMED_TASKS = 3;
/**
 * Matches a container id of at least 12 hex digits, the length that clients print. Shorter ids are
 * only looked up on this node.
 */
const SHORTEST_ID = /^[0-9a-f]{12,64}$/;
const EXEC_ID = /^[0-9a-f]{64}$/;

/**
 * Finds the task of a container on another node, by the container's id or name. Returns undefined
 * for a local container, and always on a worker, which only knows its own containers. Compose's
 * name finds a running task on any node, also if its container lacks that name.
 *
 * The local engine is asked first, for two reasons. Each node reports its own container ids, so
 * another node could falsely claim a local container. And requests for local containers then do not
 * wait for the managers, which can take seconds to answer after a leader dies.
 * @throws FleetError conflict when several tasks claim the container
 */
export async function findRemoteTask(
  backend: Backend,
  engine: EngineFetch,
  reference: string,
): Promise<Task | undefined> {
  const { state, manager, nodeId } = backend.localState();
  if (state !== "active" || !manager) return undefined;
  const here = await lookHere(engine, reference);
  if (here === "certain") return undefined;
  let tasks: Task[];
  try {
    tasks = (await backend.read((view) => remoteTasks(view, reference, nodeId))).value;
  } catch {
    // The cluster's state is unavailable, so leave the request to this node's engine, which can
    // still answer for its own containers.
    return undefined;
  }
  if (here === "named") {
    const own = tasks.find(({ NodeID }) => NodeID === nodeId);
    if (own) await checkNoNamesake(backend, own, reference);
    return undefined;
  }
  if (tasks.length === 1 && hasContainerName(tasks[0]!, reference)) {
    await checkNoNamesake(backend, tasks[0]!, reference);
  }
  if (tasks.length <= 1) return tasks[0];
  throw new FleetError(
    "conflict",
    `several tasks claim the container ${reference}: ${
      tasks.slice(0, NAMED_TASKS).map(taskName).join(", ")
    }; name the one you mean by its task, as in fleet exec`,
  );
}

/**
 * Where people have accounts, a deployer may have chosen the name of a plain container on another
 * node, to receive the commands and files that are meant for it. A silent node counts as without.
 * @throws FleetError conflict
 */
async function checkNoNamesake(backend: Backend, task: Task, name: string): Promise<void> {
  const own = backend.localState().nodeId;
  const { value: open } = await backend.read((view) =>
    controlFeatures(view).some((one) => one.separatesStacks?.(view))
      ? [...view.all("node")].filter(({ ID, Status }) => ID !== own && Status.State === "ready")
      : []
  );
  if (open.length === 0) return;
  const signal = AbortSignal.timeout(NODES_TIMEOUT_MS);
  await runPool(open, { limit: MAX_ASKED, signal }, async (node) => {
    const isThere = await callNode(nodeLink(backend), node.ID, KERNEL_CALLS["has-container"], {
      name,
    }, { signal }).catch(() => false);
    if (!isThere) return;
    throw new FleetError(
      "conflict",
      `${name} is a container on ${
        nodeName(node)
      }, and also the container_name of a service: use that node's socket, or fleet exec ${
        taskName(task)
      }`,
    );
  });
}

const hasContainerName = (task: Task, name: string): boolean =>
  task.Status.State === "running" && task.DesiredState === "running" &&
  (task.Spec.ContainerSpec?.Labels?.[CONTAINER_NAME_LABEL] ?? composeName(task)) === name;

function remoteTasks(view: View, reference: string, nodeId: string): Task[] {
  const byId = SHORTEST_ID.test(reference);
  const found: Task[] = [];
  const named: Task[] = [];
  for (const task of view.all("task")) {
    // Skip standalone containers: a node can report any name for them, so the name cannot be
    // trusted.
    if (!task.NodeID || task.ServiceID === undefined) continue;
    const id = task.Status.ContainerStatus?.ContainerID;
    if (!id) continue;
    if (!byId && hasContainerName(task, reference)) named.push(task);
    if (task.NodeID === nodeId) continue;
    if (byId ? id.startsWith(reference) : taskName(task) === reference) found.push(task);
  }
  return found.length > 0 ? found : named;
}

interface Found {
  readonly Name?: string;
  readonly State?: { readonly Running?: boolean };
  readonly Config?: { readonly Labels?: Record<string, string> | null };
}

/**
 * Asks this node's engine. `named` is a running task with this `container_name`. A task's stopped
 * container with Compose's name counts as `absent`, because its service may have moved.
 */
async function lookHere(
  engine: EngineFetch,
  reference: string,
): Promise<"certain" | "named" | "absent"> {
  try {
    const response = await engine(`/containers/${encodeURIComponent(reference)}/json`, {
      method: "GET",
      signal: AbortSignal.timeout(ENGINE_TIMEOUT_MS),
    });
    const text = await response.text();
    if (!response.ok) return response.status === 404 ? "absent" : "certain";
    const { Name, State, Config } = parseJson(text) as Found;
    const task = Config?.Labels?.["com.docker.swarm.task.name"];
    if (!task || task === reference || Name !== `/${reference}`) return "certain";
    if (!State?.Running) return "absent";
    return Config?.Labels?.[CONTAINER_NAME_LABEL] === reference ? "named" : "certain";
  } catch {
    return "certain";
  }
}

/** A task's container on another node, with the cluster's ids of its networks. */
async function inspectRemote(context: Context, backend: Backend, task: Task): Promise<Response> {
  const path = `json${new URL(context.req.url).search}`;
  const answer = await answerOfNode(backend, { taskId: task.ID, path }, context.req.raw.signal);
  const text = await textOf(answer, MAX_INSPECT_BYTES);
  const init = { status: answer.status, headers: { "content-type": answer.contentType } };
  if (answer.status !== 200) return new Response(text, init);
  const container = parseExactJson(text) as EngineContainer;
  const { value: networks } = await backend.read((view) =>
    (task.NetworksAttachments ?? []).flatMap(({ NetworkID }) =>
      view.get("network", NetworkID) ?? []
    )
  );
  for (const [name, endpoint] of Object.entries(container.NetworkSettings?.Networks ?? {})) {
    const network = networks.find((found) => found.Spec.Name === name && !isPredefined(found));
    if (network && endpoint?.NetworkID) endpoint.NetworkID = network.ID;
  }
  return new Response(`${JSON.stringify(container)}\n`, init);
}

/** `docker inspect` on any container, and `docker logs|top|stats|exec` on those of other nodes. */
export function remoteContainerRoutes(
  app: Hono,
  backend: Backend,
  engine: EngineFetch,
  ids: NetworkIds,
): void {
  app.get("/containers/:id/json", async (c) => {
    const task = await findRemoteTask(backend, engine, c.req.param("id"));
    if (task) return await inspectRemote(c, backend, task);
    const answer = await passOn(c, engine);
    return await withShownContainers(answer, ids, (container: EngineContainer) => [container]);
  });

  app.get("/containers/:id/:what{logs|top|stats}", async (c) => {
    const reference = c.req.param("id");
    const task = await findRemoteTask(backend, engine, reference);
    if (!task) {
      throw new FleetError("not-found", `No such container: ${reference}`);
    }
    const query = targetOf(c).split("?", 2)[1];
    const reader = readerOf(c);
    const what = c.req.param("what");
    const path = query ? `${what}?${query}` : what;
    const answer = await answerOfNode(backend, { taskId: task.ID, path }, reader.signal);
    const framed = what === "logs" && answer.status === 200 && !task.Spec.ContainerSpec?.TTY;
    const body = framed ? withReason(answer.body) : answer.body;
    return new Response(reader.body(body), {
      status: answer.status,
      headers: { "content-type": answer.contentType, [STREAM_HEADER]: "1" },
    });
  });

  // The returned exec id includes the task's id. The client's next request about this exec can
  // reach any manager, and that manager needs the task's id to find the container's node.
  app.post("/containers/:id/exec", async (c) => {
    const reference = c.req.param("id");
    const task = await findRemoteTask(backend, engine, reference);
    if (!task) throw new FleetError("not-found", `No such container: ${reference}`);
    const { signal } = c.req.raw;
    const open: OpenRequest = (method, path, headers) =>
      backend.exchange({ taskId: task.ID, method, path, headers }, signal);
    const { status, text } = await createExec(open, await c.req.text(), signal);
    if (status !== 201) {
      return new Response(text, { status, headers: { "content-type": "application/json" } });
    }
    const { Id } = parseJson(text) as { Id?: unknown };
    // Reject a malformed exec id from the other node. The client puts the id into the path of its
    // next request, and that request can reach this node's own engine.
    if (typeof Id !== "string" || !EXEC_ID.test(Id)) {
      throw new FleetError("unavailable", "the node's engine returned no id for the command");
    }
    return c.json({ Id: `${Id}.${task.ID}` }, 201);
  });
}
