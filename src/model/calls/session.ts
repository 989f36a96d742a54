/** The messages of a session. */
import type { NodeStop, StopAnswer } from "../data/planned_stop.ts";
import type { Domain } from "../domains/domain.ts";
import type { ExchangeMessage } from "./exchange.ts";
import type { NodeDescription } from "../nodes/node.ts";
import type { NodePast, Stamp } from "../nodes/node_past.ts";
import type { Task, TaskStatus } from "../tasks/task.ts";
import type { TunnelPlan } from "../networks/tunnel.ts";
import type { DataAssignment } from "../data/data_records.ts";

/**
 * Messages from an agent to the leader's dispatcher. A session is one stream, on which each message
 * is one JSON value. The session ends with the stream.
 */
export type FromAgent =
  /** First message of the session; repeated without `past` and `stop` when the description changes. */
  | {
    readonly type: "hello";
    readonly description: NodeDescription;
    readonly past?: NodePast;
    /** The stop that the agent is announcing. A first hello without it ends the stored one. */
    readonly stop?: NodeStop;
    /** Set if the machine has just booted, and its last boot had ended without a shutdown. */
    readonly isAfterPowerCut?: boolean;
  }
  /** Once a minute, `volumes` has the fingerprint of the node's volumes (see `volume.ts`). */
  | { readonly type: "heartbeat"; readonly volumes?: number }
  /** At most {@link MAX_STATUS_BATCH} updates. Without any, the message only asks for an `ack`. */
  | { readonly type: "status"; readonly updates: readonly TaskStatusUpdate[] }
  /**
   * The node's load balancer and proxy have applied all {@link Assignments} messages up to and
   * including the one whose `resultsIn` is `sequence`.
   */
  | { readonly type: "applied"; readonly sequence: number }
  /** The agent is about to restart with another version; its containers keep running. */
  | { readonly type: "restarting" }
  /** The agent is about to end. It repeats this until the answer lets it go. */
  | { readonly type: "stopping"; readonly stop: NodeStop }
  /**
   * The node's engine is gone, or the node is leaving the cluster. The node will run no tasks until
   * its next session.
   */
  | { readonly type: "away" };

export interface TaskStatusUpdate {
  readonly taskId: string;
  readonly status: TaskStatus;
}

/** Messages from the leader's dispatcher to an agent. */
export type FromDispatcher =
  | {
    readonly type: "session";
    readonly sessionId: string;
    /**
     * The maximum interval between the agent's heartbeats. The session ends if no heartbeat arrives
     * for three such periods.
     */
    readonly heartbeatPeriodMs: number;
    /** The addresses of all managers, for the agent's next session. */
    readonly managers: readonly { readonly nodeId: string; readonly addr: string }[];
    readonly role: "worker" | "manager";
    /**
     * The agent must renew its certificate at once, for example after a change of its role or of
     * the root CA.
     */
    readonly renewCertificate: boolean;
    /** The node's host name in the cluster. Used to expand templates in the node's tasks. */
    readonly hostname?: string;
    /** The root CAs to trust from now on, as PEM. */
    readonly trustRoot?: string;
    /** Absent unless the cluster uses WireGuard. */
    readonly tunnel?: TunnelPlan;
  }
  /** The answer to `stopping`. The announcement is stored by then. */
  | { readonly type: "stop-answer"; readonly answer: StopAnswer }
  /** The cluster's time, at each heartbeat of a manager; see `cluster_clock.ts`. */
  | { readonly type: "time"; readonly steadyMs: number }
  /** Acknowledges the first `count` status messages of this session. */
  | { readonly type: "ack"; readonly count: number }
  | { readonly type: "assignments"; readonly assignments: Assignments }
  /**
   * Carries the first items of `update` ahead of an `assignments` message that would otherwise be
   * too large.
   */
  | { readonly type: "piece"; readonly update: readonly Assignment[] }
  /** No node sends new connections to this task any more, so the agent may stop it. */
  | { readonly type: "drained"; readonly taskId: string }
  /**
   * Tells the node to open a stream on which to serve a request from a manager. See `exchange.ts`.
   */
  | ExchangeMessage & { readonly type: "question"; readonly requestId: string };

/**
 * The objects that the node needs. The first assignments message of a session is `complete`. Later
 * messages are `incremental`: they contain only the changes between two numbered states, from
 * `appliesTo` to `resultsIn`. If the node is not at the state `appliesTo`, the agent opens a new
 * session.
 */
export interface Assignments {
  readonly kind: "complete" | "incremental";
  readonly appliesTo: number;
  readonly resultsIn: number;
  readonly update: readonly Assignment[];
  /** Objects that are no longer assigned. */
  readonly remove: readonly { readonly kind: Assignment["kind"]; readonly id: string }[];
}

/** One thing that a node must know. */
export type Assignment =
  | { readonly kind: "task"; readonly id: string; readonly task: Task }
  | FileAssignment & { readonly kind: "secret" }
  | FileAssignment & { readonly kind: "config" }
  | { readonly kind: "network"; readonly id: string; readonly network: NetworkAssignment }
  | { readonly kind: "endpoint"; readonly id: string; readonly endpoint: EndpointAssignment }
  | { readonly kind: "service"; readonly id: string; readonly service: ServiceAssignment }
  /**
   * The leader's promise to give the data of the task with this id to no other node by itself. The
   * task may therefore start again after a reboot, without a manager. `births` has the creation
   * times of its folders, by path, which identify the data.
   */
  | {
    readonly kind: "anchor";
    readonly id: string;
    readonly births: Readonly<Record<string, string>>;
  }
  /**
   * The leader's records of the node's volumes and folders. A node has at most one such assignment,
   * whose id is empty.
   */
  | ({ readonly kind: "data"; readonly id: string } & DataAssignment)
  /**
   * Says how far the cluster's history had got, and ends each message. The node hands the last one
   * back in its next hello, so that a leader notices if the cluster was restored from an older
   * backup. Its id is empty.
   */
  | ({ readonly kind: "stamp"; readonly id: string } & Stamp)
  /**
   * A floating address that the node may hold: an IP address that moves to the fittest node of a
   * group. `proxy` is the id of the proxy's service.
   */
  | {
    readonly kind: "floating";
    readonly id: string;
    readonly isDrained: boolean;
    readonly proxy?: string;
    /**
     * The ids of the services that the address follows. It prefers the node that serves most
     * entries, so a service that is listed twice counts twice.
     */
    readonly follows?: readonly string[];
    /**
     * The number of further services that count as served here, because this node forwards their
     * traffic. A node with `fleet.mesh=local` forwards nothing, and must run those services itself.
     */
    readonly forwards?: number;
  }
  /** A stack that a safe update has closed. Its id is the stack's name. */
  | { readonly kind: "closed"; readonly id: string; readonly app: ClosedApp }
  /** Ports that some clients must not reach on this node. Its id is a service's or a task's. */
  | { readonly kind: "limits"; readonly id: string; readonly ports: readonly PortLimit[] }
  /** Every node gets one while the cluster has a proxy. Its id is empty. */
  | { readonly kind: "receiver"; readonly id: string; readonly receiver: ReceiverAssignment }
  | { readonly kind: "web"; readonly id: string; readonly web: WebAssignment }
  | { readonly kind: "certificate"; readonly id: string; readonly pem: string };

/** A secret or config that tasks on the node use. */
export interface FileAssignment {
  readonly id: string;
  readonly name: string;
  /** The content of the secret or config, in base64. */
  readonly data: string;
  /** Set if the data is a template, to be expanded for each task. */
  readonly template?: true;
}

/**
 * An overlay network that the node joins because its tasks or the routing mesh need the network.
 */
export interface NetworkAssignment {
  readonly name: string;
  readonly vni: number;
  /** UDP port of the data path. */
  readonly port: number;
  readonly subnet: string;
  readonly subnet6?: string;
  /** The addresses that this node's engine may assign by itself, as CIDR. */
  readonly engineRange?: string;
  /** This node's own address on the network; absent until the managers have assigned one. */
  readonly gateway?: string;
  readonly internal: boolean;
  /** Set for an internal network whose containers may only answer, and may not reach the host. */
  readonly isSealed?: true;
  /**
   * Set for the network of the routing mesh. Every node is on this network while any service
   * publishes ports or has a domain.
   */
  readonly ingress?: true;
  /**
   * The MTU that the user chose. The node uses a smaller MTU if the data path cannot carry such
   * large packets.
   */
  readonly mtu?: number;
  /** Set with `--opt encrypted`: traffic between nodes is encrypted. */
  readonly encryption?: NetworkEncryption;
  /** The other nodes on the network. */
  readonly peers: readonly NetworkPeer[];
}

export interface NetworkEncryption {
  /** Keys that the node accepts for incoming traffic. */
  readonly keys: readonly NetworkKey[];
  /** Id of the key that the node uses to encrypt outgoing traffic. */
  readonly primary: number;
}

export interface NetworkKey {
  readonly id: number;
  /** 32 bytes, base64. */
  readonly key: string;
}

export interface NetworkPeer {
  readonly nodeId: string;
  /** The peer's data path address, to which VXLAN frames are sent. */
  readonly addr: string;
  readonly gateway: string;
  readonly engineRange?: string;
  /** Traffic with this peer must be encrypted and would not be, so no frame may pass. */
  readonly isCut?: true;
}

/**
 * A task on one of the node's networks, even if the task runs on another node. The assignment's
 * `id` is the task's id.
 */
export interface EndpointAssignment {
  readonly nodeId: string;
  readonly serviceId?: string;
  readonly service?: string;
  /**
   * Name of a standalone container (not part of a service). A container on several networks has one
   * endpoint for each network, with the same `nodeId` and `container`.
   */
  readonly container?: string;
  readonly names: readonly string[];
  /** The endpoint's IP address on each network, without a prefix length. */
  readonly addresses: readonly {
    readonly networkId: string;
    readonly address: string;
    readonly address6?: string;
  }[];
  /** Names that only this container resolves, as `NAME:ALIAS`. */
  readonly links?: readonly string[];
  /** The task runs, is healthy and is not about to stop. Only such tasks get new connections. */
  readonly serving: boolean;
  /** The task still runs but is about to stop. It keeps its connections but gets no new ones. */
  readonly draining?: true;
  /** The task is also on a network of its node's engine, which leads outside. */
  readonly external?: true;
  /**
   * The ports that the task's own node publishes for it; see `Task.Publishing`. Other nodes ignore
   * the field. A sealed task in the mesh always has it with `via`, also without such ports.
   */
  readonly publishing?: { readonly ports: readonly PublishedPort[]; readonly via?: string };
  readonly nameservers?: readonly string[];
}

/**
 * A service that is attached to one of the node's networks or publishes ports on the routing mesh.
 */
export interface ServiceAssignment {
  readonly name: string;
  readonly stack?: string;
  readonly networks: readonly {
    readonly networkId: string;
    readonly aliases: readonly string[];
    /** The service's virtual IP address; absent with endpoint mode dnsrr. */
    readonly vip?: string;
    /** The fixed IPv4 address of the service's only task. */
    readonly fixed?: string;
  }[];
  /** Ports on which every node accepts traffic for this service. */
  readonly ports?: readonly PublishedPort[];
  /** The ports that are open only on certain `addresses`. */
  readonly boundPorts?: readonly PublishedPort[];
  /**
   * Replaces both lists on a node with `fleet.mesh=local`. These ports lead only to the node's own
   * tasks.
   */
  readonly localPorts?: readonly PublishedPort[];
  /**
   * Set instead of the lists of ports while a safe update keeps visitors away from the service. The
   * node also closes the ports that its engine publishes for the service.
   */
  readonly isClosed?: true;
  /**
   * When the service was created. If two services publish the same port, or have the same short
   * name, the older service gets it.
   */
  readonly since?: string;
}

/** Where other containers could reach an app that a safe update has closed. */
export interface ClosedApp {
  /** The addresses of its tasks and services on overlay networks. */
  readonly addresses: readonly string[];
  /** The nodes' addresses on those networks, from which probes and balanced connections come. */
  readonly gateways: readonly string[];
  /** The names of the engine's own networks that it is on. */
  readonly localNetworks: readonly string[];
  /** Whether the app's own services may reach each other through programs of the node. */
  readonly admitsHost: boolean;
}

export interface PublishedPort {
  readonly protocol: "tcp" | "udp" | "sctp";
  readonly published: number;
  readonly target: number;
  /** Set for a range: the number of consecutive ports. */
  readonly count?: number;
  /** If set, only nodes with one of these addresses answer, and only there. */
  readonly addresses?: readonly string[];
  /**
   * Which client address tasks see; see `port_source.ts`. If absent, tasks see the address of the
   * node that forwards the traffic.
   */
  readonly source?: "node-local" | "preserve" | "proxy";
}

export interface PortLimit
  extends Pick<PublishedPort, "protocol" | "published" | "count" | "addresses"> {
  /** The families in which the internet must not reach the port; see `exposure.ts`. */
  readonly closed?: "all" | "ipv4";
  /** The clients that the firewall of the app's machine blocks; see `guarding_nodes.ts`. */
  readonly blocked?: readonly string[];
  /** Set for a port at which the agent itself listens. */
  readonly isAgents?: true;
}

/**
 * The domains that this node's proxy serves. The tasks and certificates for these domains are sent
 * separately, as assignments of the kinds `endpoint` and `certificate`.
 */
export interface WebAssignment {
  /** Id of the proxy's service. */
  readonly proxy: string;
  readonly sites: readonly WebSite[];
  /** The ACME account's thumbprint: the last part of every response to an HTTP-01 challenge. */
  readonly thumbprint?: string;
  /** Users' additions to the proxy's configuration. */
  readonly config?: string;
  /** Addresses and subnets of the trusted proxies in front of the cluster. */
  readonly trusted?: readonly string[];
  /** The subnets of the routing mesh, if a site allows only some addresses. */
  readonly mesh?: readonly string[];
  /** The nodes' public addresses and their homes' IPv6 subnets, if a site allows the local networks. */
  readonly prefixes?: readonly string[];
}

/** A node's receiver takes requests from other nodes' proxies over TLS, for the node's own tasks. */
export interface ReceiverAssignment {
  /** The proxy's image, and the login for its registry. */
  readonly image: string;
  readonly auth?: string;
  /** The ports behind the domains of all services. */
  readonly ports: readonly { readonly serviceId: string; readonly port: number }[];
  /** All nodes of the cluster, sorted. */
  readonly nodes: readonly ReceiverNode[];
}

export interface ReceiverNode {
  readonly nodeId: string;
  /** As the node has reported it, unchecked. */
  readonly certificate?: string;
  /** See `Node.MayUseClear`. */
  readonly mayUseClear?: true;
}

export interface WebSite extends Domain {
  /** Visitors from the local networks may open the site. */
  readonly admitsLocal?: true;
  /** The subnets that the firewall of the app's machine blocks. */
  readonly blocked?: readonly string[];
  /** The path that tasks do not see, if the site lies within a domain with `Strip`. */
  readonly strippedPath?: string;
  readonly serviceId: string;
  readonly service: string;
  /** Set while a safe update keeps visitors away from the site. `serviceId` then names no service. */
  readonly isClosed?: true;
}

/** Maximum number of status updates in one message. */
export const MAX_STATUS_BATCH = 1_000;
