/**
 * A flush of a node's firewall can delete the Docker Engine's iptables chains. Its containers keep
 * running, but it can create no network and publish no port. So a job asks before it stops an app.
 */
import { FleetError } from "../../base/errors.ts";
import { runPool } from "../../base/worker_pool.ts";
import { callNode, type NodeLink, type RequestLink } from "../calls/call_node.ts";
import { KERNEL_CALLS } from "../calls/kernel_calls.ts";
import { ENGINE_RULES, lostChainsText } from "../networks/engine_rules.ts";
import { enginePorts } from "../ports/publishing.ts";
import type { Task } from "../tasks/task.ts";
import { isUp } from "../tasks/task_restarts.ts";
import type { View } from "../view.ts";
import { type Node, nodeName } from "./node.ts";
import { takesWork } from "./working_nodes.ts";

const CALL = KERNEL_CALLS["lacks-engine-chains"];
const NODES_AT_ONCE = 16;
const NETWORKS_WITHOUT_RULES = ["host", "none"];

/** Whether the task runs, and the engine publishes a port for it. Each of its starts needs the chains. */
const runsWithEnginePorts = (task: Task): boolean =>
  isUp(task.Status) && enginePorts(task).length > 0;

/** A node removes a network without tasks, so a start after a long stop can need the chains too. */
export function needsChainsAfterStop(task: Task): boolean {
  const hasNetwork = (task.NetworksAttachments ?? [])
    .some(({ Name = "" }) => !NETWORKS_WITHOUT_RULES.includes(Name));
  return runsWithEnginePorts(task) || (isUp(task.Status) && hasNetwork);
}

function nodesOfTasks(view: View, tasks: readonly Task[]): Node[] {
  const ids = new Set(tasks.map(({ NodeID = "" }) => NodeID));
  return [...ids].sort().flatMap((id) => view.get("node", id) ?? []);
}

/**
 * The nodes are asked now, because their descriptions lag behind a flush and behind its cure. A node
 * that does not answer refuses nothing.
 * @throws FleetError conflict if the engine of one of the nodes has lost its chains
 */
export async function checkEngineChains(
  link: NodeLink,
  nodes: readonly Node[],
  signal: AbortSignal,
): Promise<void> {
  const lacking = new Set<Node>();
  await runPool(nodes.filter(takesWork), { limit: NODES_AT_ONCE, signal }, async (node) => {
    if (await callNode(link, node.ID, CALL, {}, { signal }).catch(() => false)) lacking.add(node);
  });
  signal.throwIfAborted();
  const node = nodes.find((one) => lacking.has(one));
  if (!node) return;
  const cause = lostChainsText(nodeName(node));
  throw new FleetError(
    "conflict",
    `${cause} and could not start the app again, so nothing was stopped: run ${ENGINE_RULES.cure} there`,
  );
}

/**
 * Call this before a job stops the tasks. Tasks that do not run have nothing to lose.
 * @throws FleetError conflict if their nodes could not start them again
 */
export function checkCanStartAgain(
  link: NodeLink & { readonly store: View; readonly signal: AbortSignal },
  tasks: readonly Task[],
): Promise<void> {
  const nodes = nodesOfTasks(link.store, tasks.filter(needsChainsAfterStop));
  return checkEngineChains(link, nodes, link.signal);
}

/**
 * Call this before a request restarts or replaces the services' containers.
 * @throws FleetError conflict if a node could not publish their ports again
 */
export async function checkCanPublishAgain(
  link: RequestLink,
  serviceIds: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (serviceIds.length === 0) return;
  const { value: nodes } = await link.read((view) => {
    const tasks = serviceIds.flatMap((id) => [...view.tasksOfService(id)]);
    return nodesOfTasks(view, tasks.filter(runsWithEnginePorts));
  }, signal);
  await checkEngineChains(link, nodes, signal);
}
