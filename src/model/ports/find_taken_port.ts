/**
 * Asks a node whether a program there listens at a port of tasks that may come to it. The scheduler
 * learns of such a program only from a failed start, when the tasks have left their old node.
 */
import { callNode, type NodeLink } from "../calls/call_node.ts";
import { THE_AGENT } from "../networks/network_problem.ts";
import { nodeName } from "../nodes/node.ts";
import { portAddresses } from "./port_addresses.ts";
import { enginePorts } from "./publishing.ts";
import type { Task } from "../tasks/task.ts";
import type { View } from "../view.ts";
import { type AskedPort, FIRST_CLIENT_PORT, MAX_ASKED_PORTS } from "./asked_port.ts";
import { KERNEL_CALLS } from "../calls/kernel_calls.ts";

const CALL = KERNEL_CALLS["port-users"];

/**
 * A sentence about the first taken port. Undefined also if the node cannot tell.
 * @param tasks tasks that run on another node
 */
export async function findTakenPort(
  link: NodeLink & { readonly store: View },
  { nodeId, tasks }: { readonly nodeId: string; readonly tasks: readonly Task[] },
  signal: AbortSignal,
): Promise<string | undefined> {
  const node = link.store.get("node", nodeId);
  // A global service has its own task there, which has the port.
  const needs = tasks.filter(({ Slot }) => Slot !== undefined)
    .flatMap((task) => portsOf(task).map((port) => ({ task, port })))
    .slice(0, MAX_ASKED_PORTS);
  if (needs.length === 0 || !node) return undefined;
  const ports = needs.map(({ port }) => port);
  const users = await callNode(link, nodeId, CALL, { ports }, { signal }).catch(() => undefined);
  for (const { task, port: { protocol, port } } of needs) {
    const user = users?.[`${protocol}/${port}`];
    // The routing mesh hands its ports over to the task.
    if (user === undefined || user === THE_AGENT) continue;
    const service = task.ServiceAnnotations?.Name;
    return `${user} on ${nodeName(node)} has port ${port}/${protocol}, which ${service} needs`;
  }
  return undefined;
}

/** The ports that the engine must bind for the task, as far as a node can tell who has them. */
export function portsOf(task: Task): AskedPort[] {
  const addressesOf = portAddresses({
    TaskTemplate: task.Spec,
    EndpointSpec: task.EndpointSpec ?? {},
  });
  return enginePorts(task).flatMap((config): AskedPort | [] => {
    const protocol = config.Protocol || "tcp";
    const port = config.PublishedPort;
    if (!port || (protocol !== "tcp" && protocol !== "udp")) return [];
    if (protocol === "udp" && port >= FIRST_CLIENT_PORT) return [];
    const addresses = addressesOf(config);
    return { protocol, port, ...(addresses && { addresses }) };
  });
}
