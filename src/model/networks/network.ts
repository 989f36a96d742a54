/**
 * A cluster network: its spec in Docker's form, the addresses that the managers allocate for it,
 * and the labels and rules by which nodes build it on their engines.
 */
import { ipv4ToInt } from "../../base/cidr.ts";
import { bool, type Infer, int, labels, list, map, obj, opt, str } from "../json.ts";
import { annotationFields, Driver, metaFields } from "../meta.ts";

export const IPAMConfig = obj({
  Subnet: opt(str),
  IPRange: opt(str),
  Gateway: opt(str),
  AuxiliaryAddresses: opt(labels),
});
export type IPAMConfig = Infer<typeof IPAMConfig>;

export const IPAMOptions = obj({
  Driver: opt(str),
  Options: opt(labels),
  Config: opt(list(IPAMConfig)),
});
export type IPAMOptions = Infer<typeof IPAMOptions>;

export const NetworkSpec = obj({
  ...annotationFields,
  Driver: opt(Driver),
  IPv6Enabled: opt(bool),
  Internal: opt(bool),
  Attachable: opt(bool),
  Ingress: opt(bool),
  IPAMOptions: opt(IPAMOptions),
  Scope: opt(str),
});
export type NetworkSpec = Infer<typeof NetworkSpec>;

/** The address that a service, by its name, had when it left a network. */
export const FormerAddress = obj({ Service: str, Addr: str });
export type FormerAddress = Infer<typeof FormerAddress>;

export const Network = obj({
  ...metaFields,
  Spec: NetworkSpec,
  DriverState: opt(Driver),
  /** The allocated address settings: an IPv4 subnet with its gateway, then any IPv6 subnet. */
  IPAMOptions: opt(IPAMOptions),
  /** Internal: the VXLAN network identifier. */
  VNI: opt(int),
  /** Internal: the address of each node's bridge on the network, by node id. */
  Gateways: opt(map(str)),
  /** Internal: the addresses that each node's engine may assign by itself, as CIDR by node id. */
  EngineRanges: opt(map(str)),
  /** Internal: when a person last asked for another subnet. */
  RenumberedAt: opt(str),
  /** Internal: the subnets and the VNI that the network gets once its tasks have stopped. */
  Next: opt(obj({ Config: list(IPAMConfig), VNI: int })),
  /** Internal: the addresses of services that have left, oldest first. */
  Former: opt(list(FormerAddress)),
  /**
   * Internal: the nodes that have yet to remove the local network that this one replaces, and why
   * the last try has failed. See `shared_networks.ts`.
   */
  Sharing: opt(obj({ Local: list(obj({ NodeID: str })), Problem: opt(str) })),
});
export type Network = Infer<typeof Network>;

/** Options of `network create --opt` for overlay networks. */
export const OPTION = {
  mtu: "com.docker.network.driver.mtu",
  vni: "com.docker.network.driver.overlay.vxlanid_list",
  encrypted: "encrypted",
} as const;

/** Whether this is an overlay network, for which the managers assign the addresses. */
export function isOverlay({ Spec }: Network): boolean {
  return (Spec.Driver?.Name || "overlay") === "overlay";
}

/** Label on the engine networks that fleet creates. Its value is the id of the cluster network. */
export const NETWORK_LABEL = "io.fleet.network";

/**
 * Label prefix for standalone containers that were created on overlay networks. Each network
 * attachment of such a container is represented by a task, whose id follows the prefix.
 */
export const ATTACHMENT_LABEL = "io.fleet.attachment.";

/** Extracts the task ids from a container's labels named {@link ATTACHMENT_LABEL} + task id. */
export function attachmentIds(labels: Readonly<Record<string, string>> | null = {}): string[] {
  return Object.keys(labels ?? {}).filter((label) => label.startsWith(ATTACHMENT_LABEL))
    .map((label) => label.slice(ATTACHMENT_LABEL.length));
}

/** Whether traffic between nodes is encrypted. As in Docker, the option needs no value. */
export function isEncrypted({ Spec }: Pick<Network, "Spec">): boolean {
  const given = Spec.Driver?.Options?.[OPTION.encrypted];
  return given !== undefined && given !== "false" && given !== "0";
}

/**
 * The UDP port for encrypted networks, adjacent to the data path port. A separate port lets the
 * kernel's IPsec policies match only the encrypted networks.
 */
export const encryptedPort = (dataPathPort: number): number =>
  dataPathPort < 65_535 ? dataPathPort + 1 : dataPathPort - 1;

/** Subnet of an overlay network, as `a.b.c.d/n`; empty until it is allocated. */
export function subnetOf(network: Network): string {
  return network.IPAMOptions?.Config?.[0]?.Subnet ?? "";
}

/** The address without its prefix length. */
export function withoutLength(cidr: string): string {
  return cidr.split("/", 1)[0] ?? "";
}

/**
 * The MAC address for the IP address `address` on an overlay network: `02:42` followed by the four
 * bytes of the IP address. This rule lets nodes compute the MAC addresses of remote containers.
 */
export function macOf(address: string): string {
  const value = ipv4ToInt(address) ?? 0;
  const bytes = [24, 16, 8, 0].map((shift) => Math.floor(value / 2 ** shift) % 256);
  return ["02", "42", ...bytes.map((byte) => byte.toString(16).padStart(2, "0"))].join(":");
}

/** A network as Docker's API shows it, from the agent or from an engine. */
export interface ShownNetwork {
  readonly Name: string;
  readonly Id: string;
  readonly Created?: string;
  readonly Scope?: string;
  readonly Driver?: string;
  readonly EnableIPv4?: boolean;
  readonly EnableIPv6?: boolean;
  readonly Internal?: boolean;
  readonly Attachable?: boolean;
  readonly Ingress?: boolean;
  readonly ConfigOnly?: boolean;
  readonly ConfigFrom?: { readonly Network?: string };
  readonly Options?: Readonly<Record<string, string>> | null;
  readonly IPAM?: { readonly Driver?: string; readonly Config?: readonly IPAMConfig[] | null };
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Containers?: Readonly<Record<string, unknown>> | null;
}

/** The port of the name server's sockets. IANA assigns it to nobody, and only root can take it. */
export const NAME_SOCKET_PORT = 253;
/** The port of the receiver's socket, at the node's address on the mesh's network. */
export const RECEIVER_SOCKET_PORT = 254;
