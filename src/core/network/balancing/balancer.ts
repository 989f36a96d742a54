import { compareText } from "../../../base/compare_text.ts";
import { type NetworkProblem, portProblem } from "../../../model/networks/network_problem.ts";
import type { DesiredNetwork } from "../desired_network.ts";
import type { Picture } from "../picture.ts";
import { inSpan } from "../../../model/ports/port_ranges.ts";
import type { PublishedPort } from "../../../model/calls/session.ts";
import { overlap, serverKey } from "../port_spans.ts";
import { areApart } from "../../../model/ports/port_clashes.ts";

/**
 * Which kernel load balancer is used: nftables alone, or IPVS, which balances the packets that
 * nftables marks.
 */
export type MeshKind = "ipvs" | "nftables";

/** A virtual address and its real servers. The same description is used for IPVS and nftables. */
export interface VirtualServer {
  /**
   * A unique key. It does not change as long as the service exists on this virtual server's
   * network.
   */
  readonly key: string;
  /** The service's name, for people who read the kernel's tables. */
  readonly name: string;
  readonly address: string;
  /**
   * The bridge of this virtual server's network. Containers on other networks cannot use the
   * virtual address.
   */
  readonly bridge: string;
  readonly subnet: string;
  /** This node's address on the network, which tasks see as the client's address. */
  readonly source: string;
  /** Sorted by address. Only draining tasks have weight 0. */
  readonly reals: readonly RealServer[];
}

export interface RealServer {
  readonly address: string;
  /** 0 while the task drains: it keeps its connections and gets no new ones. */
  readonly weight: number;
}

/**
 * A published port, served on all of this node's addresses. The tasks behind it can run on any
 * node.
 */
export interface PublishedServer {
  readonly name: string;
  readonly protocol: "tcp" | "udp" | "sctp";
  readonly published: number;
  readonly target: number;
  /** Set for a range: the number of consecutive ports. */
  readonly count?: number;
  /** Ports of a range that stay with programs of this node. */
  readonly except?: readonly number[];
  /** If set, the port answers only at those of these addresses that the node has. */
  readonly addresses?: readonly string[];
  /**
   * How tasks learn the client's address. If undefined, they only see the node's address.
   * `node-local` and `preserve` keep the client's address, but `node-local` only forwards to tasks
   * on this node. With `proxy`, the agent relays connections and sends the address in a header
   * (`relay/relayed_ports.ts`).
   */
  readonly source?: "node-local" | "preserve" | "proxy";
  /**
   * Set if the engine publishes the port for a task of this node, which is not among `reals`. It is
   * `bound` once that task runs.
   */
  readonly engine?: "due" | "bound";
  readonly reals: readonly RealServer[];
}

/** One virtual server for each virtual address of a service on this node's networks. */
export function desiredBalancers(
  picture: Picture,
  networks: readonly DesiredNetwork[],
): VirtualServer[] {
  const byId = new Map(networks.map((network) => [network.id, network]));
  const reals = new Map<string, RealServer[]>();
  for (const { serviceId, addresses, serving, draining } of picture.endpoints.values()) {
    if (serviceId === undefined || (!serving && !draining)) continue;
    for (const { networkId, address } of addresses) {
      const key = `${networkId}/${serviceId}`;
      const of = reals.get(key);
      const real = { address, weight: serving ? 1 : 0 };
      if (of) of.push(real);
      else reals.set(key, [real]);
    }
  }
  const found: VirtualServer[] = [];
  for (const [serviceId, service] of picture.services) {
    for (const { networkId, vip } of service.networks) {
      const network = byId.get(networkId);
      if (!network || vip === undefined) continue;
      const key = `${networkId}/${serviceId}`;
      found.push({
        key,
        name: service.name,
        address: vip,
        bridge: network.bridge,
        subnet: network.subnet,
        source: network.gateway,
        reals: (reals.get(key) ?? []).sort((a, b) => a.address < b.address ? -1 : 1),
      });
    }
  }
  return found.sort((a, b) => a.key < b.key ? -1 : 1);
}

interface PortOwners {
  /**
   * Maps each `serverKey` to the id of its owner, which is the oldest service that publishes the
   * port at that address. A range goes by its first port.
   */
  readonly owners: ReadonlyMap<string, string>;
  /**
   * Messages that explain why a service did not get its port. Keys have the form
   * `<protocol>/<port> of <name>`.
   */
  readonly clashes: ReadonlyMap<string, NetworkProblem>;
}

/**
 * Decides which service owns each published port. Normally there is no conflict, because the
 * managers refuse a second service on the same port. If several services publish a port anyway,
 * only the oldest service gets it. Otherwise the kernel would merge them into one virtual server.
 */
export function portOwners({ services }: Picture): PortOwners {
  const owners = new Map<string, string>();
  const clashes = new Map<string, NetworkProblem>();
  const byAge = [...services].filter(([, { ports = [] }]) => ports.length > 0).sort((a, b) =>
    compareText(a[1].since ?? "", b[1].since ?? "") || compareText(a[0], b[0])
  );
  const claims: { readonly id: string; readonly port: PublishedPort }[] = [];
  const ranges: typeof claims = [];
  const byNumber = new Map<string, typeof claims>();
  for (const [id, { name, ports = [] }] of byAge) {
    for (const port of ports) {
      const key = portKey(port.protocol, port.published);
      const same = byNumber.get(key) ?? [];
      const owner = same.find((claim) => !areApart(claim.port, port))?.id ??
        (port.count ? claims : ranges).find((claim) => overlap(claim.port, port))?.id;
      if (owner === undefined) {
        owners.set(serverKey(port), id);
        byNumber.set(key, [...same, { id, port }]);
        claims.push({ id, port });
        if (port.count) ranges.push({ id, port });
      } else if (owner !== id) {
        clashes.set(
          `${key} of ${name}`,
          portProblem(
            port,
            name,
            `is not answered: service ${
              services.get(owner)!.name
            }, which is older, publishes it too; publish another one`,
          ),
        );
      }
    }
  }
  return { owners, clashes };
}

const portKey = (protocol: string, published: number) => `${protocol}/${published}`;

/**
 * One server for each published port, sorted by port. Empty while this node is not on the routing
 * mesh's network.
 */
export function desiredPublished(
  picture: Picture,
  networks: readonly DesiredNetwork[],
  { apiPort, nodeId: here }: { readonly apiPort: number; readonly nodeId: string },
): PublishedServer[] {
  const ingress = networks.find((network) => network.ingress);
  if (!ingress) return [];
  const reals = new Map<string, (RealServer & { nodeId: string; own: readonly string[] })[]>();
  const ofEngine = new Map<string, "due" | "bound">();
  for (
    const { serviceId = "", nodeId, addresses, serving, draining, publishing } of picture.endpoints
      .values()
  ) {
    const own = nodeId === here ? publishing?.ports.map(serverKey) ?? [] : [];
    for (const key of own.map((one) => `${serviceId} ${one}`)) {
      ofEngine.set(key, serving || draining ? "bound" : ofEngine.get(key) ?? "due");
    }
    const via = nodeId === here ? publishing?.via : undefined;
    // The engine publishes all ports of a task that is reached that way, unless the task is sealed.
    if ((!serving && !draining) || (via && !picture.networks.get(via)?.isSealed)) continue;
    for (const { networkId, address } of addresses) {
      if (networkId !== (via ?? ingress.id)) continue;
      const real = { address, weight: serving ? 1 : 0, nodeId, own };
      const of = reals.get(serviceId);
      if (of) of.push(real);
      else reals.set(serviceId, [real]);
    }
  }
  const found: PublishedServer[] = [];
  const { owners } = portOwners(picture);
  for (const [serviceId, { name, ports = [], localPorts }] of picture.services) {
    for (const port of ports) {
      if (owners.get(serverKey(port)) !== serviceId) continue;
      // The managers' API port is never published, even if a service in the store asks for it.
      const hasApi = port.protocol === "tcp" && inSpan(apiPort, port.published, port.count);
      if (hasApi && !port.count) continue;
      const behind = (reals.get(serviceId) ?? []).filter(({ nodeId, own }) =>
        nodeId === here
          ? !own.includes(serverKey(port))
          : port.source !== "node-local" && !localPorts
      ).filter(({ address }) =>
        // IPVS and the relay keep a UDP client with a draining task.
        port.protocol !== "udp" || !picture.avoided?.has(address)
      ).map(({ address, weight }) => ({ address, weight })).sort((a, b) =>
        a.address < b.address ? -1 : 1
      );
      const engine = ofEngine.get(`${serviceId} ${serverKey(port)}`);
      found.push({
        name,
        ...port,
        ...(hasApi && { except: [apiPort] }),
        ...(engine && { engine }),
        reals: behind,
      });
    }
  }
  return found.sort((a, b) => a.published - b.published || compareText(serverKey(a), serverKey(b)));
}
