/**
 * A node as the managers store it: the spec that users set, the description that the node sends,
 * and the state that the leader adds.
 */
import { bool, type Infer, int, labels, list, map, obj, oneOf, opt, str } from "../json.ts";
import { NodeLease } from "../data/lease.ts";
import { NodeStop } from "../data/planned_stop.ts";
import { annotationFields, metaFields } from "../meta.ts";
import { Platform, Resources } from "../services/service_spec.ts";
import { Equipment } from "./equipment.ts";
import { TunnelSeat } from "../networks/tunnel.ts";
import { ProblemScope } from "../networks/network_problem.ts";
import { IPAMConfig } from "../networks/network.ts";
import { BlockedClients } from "../ports/blocked_clients.ts";

export const ROLES = ["worker", "manager"] as const;
export const Role = oneOf(ROLES);
export type Role = Infer<typeof Role>;
export const AVAILABILITIES = ["active", "pause", "drain"] as const;

export const NodeSpec = obj({
  ...annotationFields,
  Role: opt(Role),
  Availability: opt(oneOf(AVAILABILITIES)),
});
export type NodeSpec = Infer<typeof NodeSpec>;

export const TLSInfo = obj({
  TrustRoot: opt(str),
  CertIssuerSubject: opt(str),
  CertIssuerPublicKey: opt(str),
});
export type TLSInfo = Infer<typeof TLSInfo>;

/** A node's support for overlay networks, as the node determined it. */
export const OverlaySupport = obj({
  /** The address to which other nodes send VXLAN frames for this node's containers. */
  Addr: opt(str),
  /** The address that 1:1 NAT translates to `Addr`; see `data_path.ts`. */
  PublicAddr: opt(str),
  /** Where the internet reaches the machine; see `internet_addresses.ts`. */
  InternetAddrs: opt(list(str)),
  /** Why the node cannot have overlay networks; absent when it can. */
  Problem: opt(str),
  /** The load balancer for published ports on the node. */
  Mesh: opt(oneOf(["ipvs", "nftables"])),
  /** Messages that describe problems with the node's networks and published ports. */
  Problems: opt(list(str)),
  /** The scope of each of `Problems`. */
  Scopes: opt(list(ProblemScope)),
  /** Why the node cannot encrypt traffic to other nodes; absent when it can. */
  EncryptionProblem: opt(str),
  /** Networks that the machine itself is on, as CIDR; container networks must not overlap them. */
  Subnets: opt(list(str)),
  /** The global IPv6 subnets of the machine's home networks. */
  Subnets6: opt(list(str)),
  /**
   * Networks that the machine reaches through a router, in CIDR notation. The default route is left
   * out.
   */
  Routes: opt(list(str)),
  /**
   * Addresses of the machine's name servers, local or remote. Container subnets must avoid them.
   */
  Resolvers: opt(list(str)),
  /** Names of the interfaces that can be the parent of a macvlan or ipvlan network. */
  Interfaces: opt(list(str)),
  /** Names of the engine's own networks, which stacks can use as external ones. */
  EngineNetworks: opt(list(str)),
  /** Those of `EngineNetworks` that are no bridges, such as macvlan networks. */
  EngineLans: opt(list(str)),
  /** Those of `EngineNetworks` that are bridges, as a recovery creates them again. */
  EngineBridges: opt(list(obj({ Name: str, Internal: bool, Subnets: list(IPAMConfig) }))),
  /** Whether a safe update can close an app to the node's other containers. */
  ClosesApps: opt(bool),
  /** The machine's lasting IPv4 addresses, at which its engine can publish ports. */
  OwnAddrs: opt(list(str)),
  /** The clients that the machine's firewall keeps from published ports. */
  Blocked: opt(list(BlockedClients)),
});
export type OverlaySupport = Infer<typeof OverlaySupport>;

/** A node reports at most this many `OwnAddrs`. */
export const MAX_OWN_ADDRESSES = 64;

/** Whether the node can store the cluster's images. */
export const ImageSupport = obj({
  /** Why the node cannot store images; absent when it can. */
  Problem: opt(str),
});
export type ImageSupport = Infer<typeof ImageSupport>;

/**
 * A container that Docker Compose has started as a second copy of a running service, and that the
 * node has stopped to protect the data. The node reports the last one of each service.
 */
const StoppedCopy = obj({
  ServiceID: str,
  Container: str,
  /** The volume or folder that both the copy and the service mount. */
  Data: str,
  At: str,
  /** Whether the copy ran at the same time as the service's task. */
  HasRun: bool,
  /**
   * Whether the copy was only killed, and not removed, because it is older than the task's
   * container.
   */
  Stays: bool,
});
export type StoppedCopy = Infer<typeof StoppedCopy>;

/** Whether the node can move and copy volumes. */
export const VolumeSupport = obj({
  /** Why the node cannot move or copy volumes; absent when it can. */
  Problem: opt(str),
  /** Why the node cannot back up volumes; absent when it can. */
  BackupProblem: opt(str),
  /** Only for the upgrade; see `VOLUME_SUPPORT`. */
  Level: opt(int),
  StoppedCopies: opt(list(StoppedCopy)),
});
export type VolumeSupport = Infer<typeof VolumeSupport>;

/** The node's end of the TLS connections between proxies and the tasks of other nodes. */
export const ReceiverStatus = obj({
  /** The self-signed certificate of the node's proxy and receiver: DER in base64. */
  Certificate: opt(str),
  Runs: opt(bool),
  /** Why the receiver does not work. */
  Problem: opt(str),
});
export type ReceiverStatus = Infer<typeof ReceiverStatus>;

/** The node's description of itself. */
export const NodeDescription = obj({
  /**
   * In a stored node, this is the host name with which the node joined. If the machine is renamed
   * later, this field keeps the old name until a user also gives the node the new name; see
   * `node_names.ts`.
   */
  Hostname: opt(str),
  Platform: opt(Platform),
  Resources: opt(Resources),
  Engine: opt(obj({
    EngineVersion: opt(str),
    Labels: opt(labels),
    Plugins: opt(list(obj({ Type: opt(str), Name: opt(str) }))),
  })),
  TLSInfo: opt(TLSInfo),
  /** Internal: the node's support for overlay networks. */
  Overlay: opt(OverlaySupport),
  /** Internal: whether the node stores images of the cluster. */
  Images: opt(ImageSupport),
  /** Internal: whether the node moves and copies volumes. */
  Volumes: opt(VolumeSupport),
  /** Internal: how other nodes' proxies reach the node's tasks. */
  Receiver: opt(ReceiverStatus),
  /** Internal: the node's devices and runtimes. */
  Equipment: opt(Equipment),
  /** Internal: a plain container or a program with port 80 or 443, such as `container traefik`. */
  WebPortUser: opt(str),
  /** Internal: the reason of each failure that needs a person, by kind; see `base/faults.ts`. */
  Faults: opt(map(str)),
  /** Internal: the format of the node's version; see `upgrade/format.ts`. */
  Levels: opt(map(int)),
});
export type NodeDescription = Infer<typeof NodeDescription>;

const NodeState = oneOf(["unknown", "down", "ready", "disconnected"]);
type NodeState = Infer<typeof NodeState>;

const NodeStatus = obj({ State: NodeState, Message: opt(str), Addr: opt(str) });
type NodeStatus = Infer<typeof NodeStatus>;

export const Node = obj({
  ...metaFields,
  Spec: NodeSpec,
  Description: opt(NodeDescription),
  Status: NodeStatus,
  /** Internal: the node's current role. Differs from `Spec.Role` during a promotion or demotion. */
  Role,
  /** Internal: the node's key and address, while the cluster uses WireGuard. */
  Tunnel: opt(TunnelSeat),
  /** Internal: the node has joined a cluster without encryption, and has yet to set it up. */
  MayUseClear: opt(bool),
  /** Internal: an own proxy's traffic between such nodes stays in clear until WireGuard works. */
  KeepsPrivatePaths: opt(bool),
  /** Internal: address of a manager's raft listener (`host:port`). */
  ManagerAddr: opt(str),
  /** Internal: start of the certificate's validity, if it is known. */
  CertificateBegin: opt(str),
  /** Internal: end of the certificate's validity. */
  CertificateExpiry: opt(str),
  /** Internal: public key (DER, base64) of the root that signed the node's newest certificate. */
  CertificateIssuer: opt(str),
  /** Internal: digests of the public keys in the node's latest certificates, newest first. */
  CertificateKeys: opt(list(str)),
  /**
   * Internal: certificates that became valid before this time are refused, unless their key is
   * listed in `CertificateKeys`.
   */
  CertificatesFrom: opt(str),
  /** Internal: when the node went down; 24 hours later its tasks are orphaned. */
  DownSince: opt(str),
  /** Internal: set while the node is down after it has said that it runs no tasks any more. */
  Away: opt(bool),
  /** Internal: the stop that the node has announced, until its next agent connects. */
  Stopping: opt(NodeStop),
  /**
   * Internal: the node's right to run tasks whose data can fail over to a copy on another node. It
   * must renew this lease, or stop those tasks.
   */
  Lease: opt(NodeLease),
  /**
   * Internal: ids of the nodes that may ask this node, as a witness, whether it has a leader. They
   * renew their leases that way while the cluster has none.
   */
  WitnessOf: opt(list(str)),
  /** Internal: set while the node must renew its certificate at once. */
  RenewCertificate: opt(bool),
  /**
   * Internal: set from a restore of the cluster until the node has reported its data. Until then,
   * the node may have newer data than the restored records say.
   */
  Unheard: opt(bool),
  /**
   * Internal: set when the node has left, or when a user has recovered the cluster from one
   * manager's data. Another machine can then join under this node's host name.
   */
  HostnameReleased: opt(bool),
  /**
   * Internal: says why `HostnameReleased` is set. True on workers after a user has recovered the
   * cluster from one manager's data: such a worker has not left, so it may reconnect with its
   * existing certificate. False, as opposed to absent, only if the node has left by itself and
   * removes its tasks.
   */
  MayReturn: opt(bool),
  /**
   * The host name that the machine reports, if it differs from the node's host name in the cluster.
   */
  ReportedHostname: opt(str),
});
export type Node = Infer<typeof Node>;

/**
 * Whether the leader is waiting for a known node to reconnect. After a leader change, this is true
 * of all nodes. An awaited node gets no new tasks, but it is not considered down until the leader
 * stops waiting.
 */
export function isAwaited({ Status, Description }: Node): boolean {
  return Status.State === "unknown" && Description !== undefined;
}

/** The node's display name: the spec's name, otherwise the host name, otherwise the id. */
export function nodeName(node: Node): string {
  return node.Spec.Name || node.Description?.Hostname || node.ID;
}
