import type { Task } from "../../model/task.ts";
import { withoutLength } from "../../model/network.ts";

export interface ContainerNetworks {
  /** The engine's network mode; absent for the engine's default. */
  readonly mode?: string;
  /** The networks to join. The first network is also used as the network mode (`mode`). */
  readonly endpoints: readonly ContainerEndpoint[];
  /** Name servers for names that the engine's own resolver does not know. */
  readonly dns: readonly string[];
}

export interface ContainerEndpoint {
  /** Name of the engine's network. */
  readonly network: string;
  /** Absent on networks where the engine assigns the addresses. */
  readonly address?: string;
  readonly mac?: string;
  readonly driverOptions?: Readonly<Record<string, string>>;
}

/**
 * The executor's interface to the node's overlay networks. Implemented by
 * `src/roles/agent/network_sync.ts`.
 */
export interface OverlayNetworks {
  /**
   * Waits until a network is ready on this node, and returns the address of the network's name
   * server.
   * @throws Error if the network cannot be used, or if one of the service's published ports is
   * taken by another program on this node
   */
  ready(networkId: string, name: string, signal: AbortSignal, serviceId?: string): Promise<string>;
}

const ENGINE_NETWORKS: ReadonlySet<string> = new Set(["host", "bridge", "none"]);

/**
 * Waits until all networks of the task are ready on this node, and returns them.
 * @throws Error when a network cannot be used
 */
export async function containerNetworks(
  task: Task,
  overlays: OverlayNetworks | undefined,
  signal: AbortSignal,
): Promise<ContainerNetworks> {
  const endpoints: ContainerEndpoint[] = [];
  const dns: string[] = [];
  for (const attachment of task.NetworksAttachments ?? []) {
    const { NetworkID, Name = NetworkID, Addresses, MAC, DriverOpts } = attachment;
    const options = DriverOpts ? { driverOptions: DriverOpts } : {};
    const address = withoutLength(Addresses?.[0] ?? "");
    if (address === "") {
      if (ENGINE_NETWORKS.has(Name)) endpoints.push({ network: Name, ...options });
      continue;
    }
    if (!overlays) throw new Error(`network ${Name}: this node has no overlay networks`);
    dns.push(await overlays.ready(NetworkID, Name, signal, task.ServiceID));
    endpoints.push({ network: Name, address, ...(MAC ? { mac: MAC } : {}), ...options });
  }
  const [first] = endpoints;
  if (!first) return { endpoints: [], dns: [] };
  return { mode: first.network, endpoints, dns };
}

/** An endpoint's settings in the format of the engine's API. */
export function endpointSettings(
  { address, mac, driverOptions }: ContainerEndpoint,
): Record<string, unknown> {
  return {
    ...(address === undefined ? {} : { IPAMConfig: { IPv4Address: address } }),
    ...(mac === undefined ? {} : { MacAddress: mac }),
    ...(driverOptions === undefined ? {} : { DriverOpts: driverOptions }),
  };
}
