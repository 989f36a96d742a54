/**
 * Asks the nodes whether programs outside fleet listen at the ports that a deployment wants to
 * publish.
 */
import { callNode, type RequestLink } from "@/src/model/calls/call_node.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { portsToAsk, type TakenPorts } from "./taken_ports.model.ts";
import { PLACEMENT_CALLS } from "./placement_calls.model.ts";

const MAX_ASKED_NODES = 32;
const CALL = PLACEMENT_CALLS["port-users"];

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
