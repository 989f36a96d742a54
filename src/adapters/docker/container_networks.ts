import type { NetworkAttachment, Task } from "../../model/tasks/task.ts";
import { type NetworkSpec, withoutLength } from "../../model/networks/network.ts";
import { driverOptionsOf, optionsOf } from "../../model/networks/endpoint_options.ts";
import { isExternal } from "../../model/networks/node_networks.ts";
import { isLocalPort } from "../../model/ports/port_source.ts";
import { ingressPorts } from "../../model/services/service.ts";
import { linksOf } from "../../model/services/links.ts";
import { ENDPOINT_IFNAME } from "../../model/nodes/engine_features.ts";
import { CONTAINER_NAME_LABEL, replicaName } from "../../model/stacks/compose_labels.ts";
import type { EngineNames } from "../../core/network/names/engine_names.ts";
import { isOnMesh, joinedNetworks } from "../../model/ports/mesh_attachment.ts";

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
  /** The names for which the engine answers on an overlay network. */
  readonly aliases?: readonly string[];
  /** Entries `NAME:ALIAS`, which the engine resolves on an overlay network. */
  readonly links?: readonly string[];
  /** More fields of the engine's `IPAMConfig`. */
  readonly ipam?: Readonly<Record<string, unknown>>;
  /** More fields of the engine's endpoint settings. */
  readonly settings?: Readonly<Record<string, unknown>>;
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
  readonly engineMayAnswer?: EngineNames;
  /** Resolves when the stack's networks are closed, if a safe update has closed the stack. */
  untilClosed?(stack: string, signal: AbortSignal): Promise<void>;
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
  const links = task.Plain ? linksOf(task.Spec) : [];
  const priority = (one: NetworkAttachment): number => Number(optionsOf(one).priority ?? 0);
  const ordered = task.NetworksAttachments?.toSorted((a, b) => priority(b) - priority(a));
  for (const attachment of ordered ?? []) {
    const { NetworkID, Name = NetworkID, Addresses, MAC, OnNode } = attachment;
    if (OnNode) {
      endpoints.push(nodeEndpoint(task, attachment, OnNode));
      continue;
    }
    const options = chosenSettings(attachment);
    const address = withoutLength(Addresses?.[0] ?? "");
    if (address === "") {
      if (ENGINE_NETWORKS.has(Name)) endpoints.push({ network: Name, ...options });
      continue;
    }
    if (!overlays) throw new Error(`network ${Name}: this node has no overlay networks`);
    const server = await overlays.ready(NetworkID, Name, signal, task.ServiceID);
    if (!joinedNetworks(task).includes(attachment)) continue;
    dns.push(server);
    const aliases = (task.Plain ? aliasesOf(task, attachment) : [])
      .filter((name) => overlays.engineMayAnswer?.(task.ID, NetworkID, name))
      .concat(lastingAliases(task, attachment));
    endpoints.push({
      network: Name,
      address,
      ...(aliases.length > 0 ? { aliases } : {}),
      ...(links.length > 0 ? { links } : {}),
      ...(MAC ? { mac: MAC } : {}),
      ...meshRoute(task, attachment),
      ...options,
    });
  }
  const [first] = endpoints;
  if (!first) return { endpoints: [], dns: [] };
  return { mode: first.network, endpoints, dns };
}

/**
 * A UDP server answers from the address of its default route, and a client accepts only answers
 * from the address that it asked. So a task that sees its UDP clients leaves by the mesh's network,
 * unless its owner has chosen another. Engines before 28.0 take the first network by name.
 */
function meshRoute(
  task: Task,
  attachment: NetworkAttachment,
): Pick<ContainerEndpoint, "settings" | "driverOptions"> {
  const { EndpointSpec, ServiceAnnotations, NetworksAttachments = [] } = task;
  const isMesh = isOnMesh(task, attachment);
  // A plain container keeps the route and the interfaces that it has under Compose.
  if (isMesh && task.Publishing) {
    return { settings: { GwPriority: -1 }, driverOptions: { [ENDPOINT_IFNAME]: "ingress0" } };
  }
  const isChosen = NetworksAttachments.some((one) => optionsOf(one).gw_priority || one.OnNode);
  if (!isMesh || isChosen || !EndpointSpec) return {};
  const service = { Labels: ServiceAnnotations?.Labels ?? {}, EndpointSpec };
  const seesClients = ingressPorts(service).some((port) =>
    port.Protocol === "udp" && isLocalPort(service, port)
  );
  return seesClients ? { settings: { GwPriority: 1 } } : {};
}

/** The aliases that Compose gives a container on one of the file's networks. */
export function aliasesOf(task: Task, { Aliases }: NetworkAttachment): string[] {
  const { Name = "", Labels } = task.ServiceAnnotations ?? {};
  const own = task.Spec.ContainerSpec?.Labels?.[CONTAINER_NAME_LABEL] === undefined &&
    replicaName(Name, Labels, task.Slot);
  return Aliases ? [...new Set([...own ? [own] : [], ...Aliases])] : [];
}

/**
 * The owner's containers on a shared network ask only the engine for names. So the engine knows the
 * service's full name there, which no other service has.
 */
function lastingAliases({ ServiceAnnotations }: Task, { IsShared }: NetworkAttachment): string[] {
  return IsShared && ServiceAnnotations?.Name ? [ServiceAnnotations.Name] : [];
}

function chosenSettings(attachment: NetworkAttachment): Omit<ContainerEndpoint, "network"> {
  const { ipv6_address, link_local_ips, interface_name, gw_priority } = optionsOf(attachment);
  const driverOptions = driverOptionsOf(attachment);
  if (interface_name) driverOptions[ENDPOINT_IFNAME] = interface_name;
  const ipam = {
    IPv6Address: attachment.Address6 ?? ipv6_address,
    LinkLocalIPs: link_local_ips?.split(" "),
  };
  return {
    ...(attachment.DriverOpts ? { driverOptions } : {}),
    ...(ipam.IPv6Address || ipam.LinkLocalIPs ? { ipam } : {}),
    ...(gw_priority ? { settings: { GwPriority: Number(gw_priority) } } : {}),
  };
}

/** An endpoint on a network that the engine carries, and whose names the engine resolves. */
function nodeEndpoint(
  task: Task,
  attachment: NetworkAttachment,
  spec: NetworkSpec,
): ContainerEndpoint {
  const { ipv4_address = "", mac_address } = optionsOf(attachment);
  const { Addresses, Aliases = [], MAC: mac = mac_address } = attachment;
  const address = withoutLength(Addresses?.[0] ?? ipv4_address);
  const chosen = chosenSettings(attachment);
  return {
    ...chosen,
    network: (isExternal(spec) ? spec.Driver?.Options?.["name"] : spec.Name) ?? "",
    ...(address ? { address } : {}),
    // All containers of an ipvlan network have the MAC address of its parent.
    ...(mac && spec.Driver?.Name !== "ipvlan" ? { mac } : {}),
    settings: {
      ...chosen.settings,
      Aliases: Aliases.concat(task.ServiceAnnotations?.Name ?? []),
      Links: linksOf(task.Spec),
    },
  };
}

/** An endpoint's settings in the format of the engine's API. */
export function endpointSettings(
  { address, mac, aliases, links, driverOptions, ipam, settings }: ContainerEndpoint,
): Record<string, unknown> {
  return {
    ...settings,
    ...(aliases ? { Aliases: aliases } : {}),
    ...(links ? { Links: links } : {}),
    ...(address || ipam ? { IPAMConfig: { IPv4Address: address, ...ipam } } : {}),
    ...(mac === undefined ? {} : { MacAddress: mac }),
    ...(driverOptions === undefined ? {} : { DriverOpts: driverOptions }),
  };
}
