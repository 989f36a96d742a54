import type { Backend } from "../../api/backend.ts";
import type { Role, TLSInfo } from "../../model/nodes/node.ts";
import type { RouteTable, RpcDialer, TlsCredentials } from "../../model/calls/rpc.ts";
import type { BulkStreams } from "../bulk_streams.ts";
import type { ExternalCa } from "../manager/external_ca.ts";
import type { OwnAnswers } from "../exchange/node.ts";
import type { Run } from "../../model/cluster/raft_link.ts";
import type { Manager, ManagerOptions } from "../manager/manager.ts";
import type { ManagerTransport, RaftInbox } from "../manager/manager_parts.ts";
import type { MemoryRecordStorage } from "../manager/member_memory.ts";
import type { RaftLog } from "../manager/raft_ports.ts";
import type { Attachments } from "./attachments.ts";
import type { Archive, Datagrams, Interfaces, KeyLock, NodeNetwork, StateFiles } from "./ports.ts";
import type { RunningAgent } from "./running.ts";
import type { TunnelPlan } from "../../model/networks/tunnel.ts";
import type { TunnelDevice } from "../../model/networks/tunnel_device.ts";
import type { MeasuredRuntime } from "../runtime.ts";
import type { PublicSide } from "../../model/networks/internet_addresses.ts";

export interface AgentHost {
  readonly nodeId: string;
  /** This machine's address for traffic between containers. It changes with WireGuard. */
  readonly dataPathAddr: string;
  /** The address that 1:1 NAT translates to `dataPathAddr`. */
  readonly publicDataAddr: string | undefined;
  /** The addresses at which the internet reaches this machine. */
  internetAddrs(): string[];
  publicSide(): PublicSide;
  /** TCP port on which nodes talk to each other. */
  readonly apiPort: number;
  readonly dialer: RpcDialer;
  readonly bulk: BulkStreams;
  /** Manager addresses to try when opening a session, in order of preference. */
  managers(): readonly string[];
  /** Called whenever the leader was not reached. */
  onUnreached(): void;
  /** Called when the leader tells the cluster's time, which only managers get. */
  onTime(steadyMs: number): void;
  /** Called when a session reports the managers and this node's role. */
  onSession(session: {
    managers: readonly { nodeId: string; addr: string }[];
    role: Role;
    renewCertificate: boolean;
    trustRoot?: string;
    tunnel?: TunnelPlan;
  }): void;
  /**
   * Returns the trusted root certificate and the issuer of this node's certificate, as reported to
   * managers and users.
   */
  tlsInfo(): TLSInfo;
  /** Reports to the managers when a standalone container on a cluster network starts or stops. */
  readonly attachments: Pick<Attachments, "started" | "stopped">;
  /** Calls `listener` when the certificate changes. The returned function unsubscribes. */
  onTlsChange(listener: () => void): () => void;
}

export interface FleetNodeOptions
  extends
    Pick<Backend, "findPerson" | "registryLogin">,
    MeasuredRuntime,
    Pick<
      ManagerOptions,
      "trust" | "random" | "uptimeMs" | "defer" | "tickMs" | "features" | "startLeaderWork"
    > {
  readonly build: Backend["build"];
  readonly files: StateFiles;
  /** Encrypts the keys in `files` with the cluster's unlock key. */
  readonly lock: KeyLock;
  /**
   * Replaces the key that encrypts this node's databases, in the background. Logs its own errors.
   */
  readonly rotateDataKey: () => Promise<void>;
  /** Creates a client for external CAs, which authenticates with the given credentials. */
  readonly externalCa: (credentials: () => TlsCredentials) => ExternalCa;
  readonly archive: Archive;
  /** Answers requests about this node itself. */
  readonly answers: OwnAnswers;
  readonly wireguard: TunnelDevice;
  readonly network: NodeNetwork;
  readonly interfaces: Interfaces;
  readonly datagrams: Datagrams;
  /** Called whenever this node creates a `Manager`, for example after a promotion. */
  readonly onManager?: (manager: Manager) => void;
  /** From `--listen-addr`; `init` and `join` may override it. */
  readonly listenAddr: string;
  /** Opens the durable Raft log. If `fresh` is true, fails when a log already exists. */
  readonly openLog: (fresh: boolean) => RaftLog & MemoryRecordStorage & { close(): void };
  readonly wipeLog: () => void;
  readonly openTransport: (
    options: { nodeId: string; run: Run; dialer: RpcDialer; inbox: RaftInbox },
  ) => ManagerTransport;
  /** Registers the routes on which the transport receives messages. */
  readonly registerTransport: (table: RouteTable) => void;
  readonly registerFeatures: (table: RouteTable, manager: () => Manager) => void;
  readonly startAgent: (host: AgentHost) => Promise<RunningAgent>;
  /**
   * @throws FleetError unavailable when the engine does not respond, or when Docker's own swarm
   * mode is active
   */
  readonly checkEngine: () => Promise<void>;
  /**
   * Called when the node cannot continue, for example because of a failing disk. The process should
   * end.
   */
  readonly onFatal: (error: unknown) => void;
}
