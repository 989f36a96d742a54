/**
 * The kernel translates only the first packet of a flow. Its conntrack entry then decides, and each
 * packet renews the entry. So a client that keeps its source port never sees a change of the rules.
 */
import { inRange } from "../../../base/address_range.ts";
import { isLoopback } from "../../../model/ports/port_addresses.ts";
import type { DesiredState } from "../desired.ts";
import type { DesiredNetwork } from "../desired_network.ts";
import type { RealServer } from "./balancer.ts";
import { portFinder } from "../port_spans.ts";

/** The conntrack entry of a UDP flow, or of a TCP connection that has no reply yet. */
export interface Flow {
  readonly protocol: string;
  readonly client: string;
  /** The address and port that the client sends to. */
  readonly asked: string;
  readonly port: number;
  /** Where the kernel sends the packets; equal to `asked` and `port` without a translation. */
  readonly real: string;
  readonly realPort: number;
  /** The client's address as `real` sees it. */
  readonly seenAs: string;
  /** Whether `asked` is an address of this machine. */
  readonly isLocal: boolean;
}

/**
 * The flows that the present rules would send elsewhere: to a removed or silent task, or to no task
 * because the flow began while none served. Flows to draining tasks stay, or the rest of a response
 * would not reach its client.
 *
 * @param former networks of the previous state, whose tasks may have left with them
 */
export function staleFlows(
  state: DesiredState,
  flows: readonly Flow[],
  former: readonly DesiredNetwork[] = [],
): Flow[] {
  const { networks, balancers, published, avoided } = state;
  const vips = new Map(balancers.map((server) => [server.address, server]));
  const serverAt = portFinder(published);
  const { gateway, subnet: mesh } = networks.find(({ ingress }) => ingress) ?? {};
  const behind = new Map(
    state.engineTasks?.filter(({ isClosed }) => !isClosed).map((one) => [one.standIn, one.address]),
  );
  const all = [...networks, ...former];

  const misses = (flow: Flow, reals: readonly RealServer[], port: number, source = ""): boolean =>
    flow.real === flow.asked
      ? reals.some(({ weight }) => weight > 0)
      : !reals.some(({ address }) => address === flow.real) || avoided?.has(flow.real) ||
        flow.realPort !== port || ![flow.client, source].includes(flow.seenAs);

  return flows.filter((flow) => {
    const { protocol, asked, port, real } = flow;
    const vip = vips.get(asked);
    if (vip) return misses(flow, vip.reals, port, vip.source);
    if (mesh && !flow.isLocal && inRange(asked, mesh)) return real !== (behind.get(asked) ?? asked);
    const server = flow.isLocal || isLoopback(asked) ? serverAt(protocol, port, asked) : undefined;
    if (
      server && (server.addresses?.includes(asked) ?? true) &&
      !networks.some(({ subnet }) => inRange(asked, subnet))
    ) return misses(flow, server.reals, server.target + port - server.published, gateway);
    // The service is gone. The engine translates too, but only to its own containers.
    const network = real === asked ? undefined : all.find(({ subnet }) => inRange(real, subnet));
    return network !== undefined && !network.tasks.includes(real) &&
      !(network.engineRange && inRange(real, network.engineRange));
  });
}
