/**
 * Asks the nodes whether programs outside fleet listen at the ports that a deployment or a restore
 * wants to publish.
 */
import { FleetError } from "@/src/base/errors.ts";
import { THE_AGENT } from "@/src/model/networks/network_problem.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { eachPort } from "@/src/model/ports/port_ranges.ts";
import { isRunning } from "@/src/model/services/service_status.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { View } from "@/src/model/view.ts";
import { callNode, type NodeLink, type RequestLink } from "@/src/model/calls/call_node.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import {
  askedPort,
  neededPorts,
  portKey,
  portsToAsk,
  type TakenPorts,
} from "./taken_ports.model.ts";
import { MAX_ASKED_PORTS } from "@/src/model/ports/asked_port.ts";
import { KERNEL_CALLS } from "@/src/model/calls/kernel_calls.ts";

const MAX_ASKED_NODES = 32;
const CALL = KERNEL_CALLS["port-users"];

/**
 * Returns the programs that listen at the services' new ports, by node id and then by a key such as
 * `tcp/80`. The ports count as free on a node that does not answer, or that has another version.
 */
export async function takenPorts(
  link: RequestLink,
  specs: readonly ServiceSpec[],
  signal: AbortSignal,
): Promise<TakenPorts> {
  const { value: { ports, nodes } } = await link.read((view) => ({
    ports: portsToAsk(view, specs),
    nodes: [...view.all("node")].filter((node) => node.Status.State === "ready"),
  }), signal);
  const taken = new Map<string, Record<string, string>>();
  const askedNodes = ports.length > 0 ? nodes.slice(0, MAX_ASKED_NODES) : [];
  await Promise.allSettled(askedNodes.map(async ({ ID }) => {
    const programs = await callNode(link, ID, CALL, { ports }, { signal });
    if (Object.keys(programs).length > 0) taken.set(ID, programs);
  }));
  signal.throwIfAborted();
  return taken;
}

/**
 * Refuses to replace a running app with services that could not start, because a program has one of
 * their ports on each of `nodeIds`. A node that does not answer refuses nothing.
 * @throws FleetError conflict
 */
export async function checkPortsOfRestore(
  link: NodeLink & { readonly store: View; readonly signal: AbortSignal },
  specs: readonly ServiceSpec[],
  nodeIds: readonly string[],
): Promise<void> {
  const { store, signal } = link;
  const running = [...store.all("service")]
    .filter(({ ID }) => [...store.tasksOfService(ID)].some((task) => isRunning(store, task)));
  const names = new Set(specs.map(({ Name }) => Name));
  if (!running.some(({ Spec }) => names.has(Spec.Name))) return;
  // At these, the engine listens for fleet's own containers.
  const own = new Set(running.flatMap(({ Endpoint }) => eachPort(Endpoint?.Ports)).map(portKey));
  const needs = specs.filter((spec) => !isStopped(spec))
    .flatMap((spec) => neededPorts(spec).map((port) => ({ spec, port, key: portKey(port) })))
    .filter(({ key }) => !own.has(key));
  const ports = needs.flatMap(({ spec, port }) => askedPort(spec, port) ?? []).slice(
    0,
    MAX_ASKED_PORTS,
  );
  const [node, ...others] = [...new Set(nodeIds)].flatMap((id) => store.get("node", id) ?? []);
  if (!node || ports.length === 0) return;

  const answers = await Promise.all(
    [node, ...others].map(({ ID }) =>
      callNode(link, ID, CALL, { ports }, { signal }).catch(() => undefined)
    ),
  );
  // The routing mesh hands its ports over to the task.
  const taken = needs.find(({ key }) =>
    answers.every((users) => (users?.[key] ?? THE_AGENT) !== THE_AGENT)
  );
  if (!taken) return;
  const user = `${answers[0]![taken.key]} on ${nodeName(node)}`;
  throw new FleetError(
    "conflict",
    `${user} has port ${taken.port.PublishedPort}, which ${taken.spec.Name} needs, so nothing was changed: stop that program or container, or run fleet down first`,
  );
}
