import type { RecordKeys } from "../adapters/crypto/record_keys.ts";
import type { NameThread } from "../adapters/dns/name_thread.ts";
import type { Engine } from "../adapters/docker/engine.ts";
import type { DockerExecutor, DockerExecutorOptions } from "../adapters/docker/executor.ts";
import type { TaskFolders } from "../adapters/docker/task_files.ts";
import type { Backend } from "../api/backend.ts";
import type { Duplex } from "../base/duplex.ts";
import type { Logger } from "../base/log.ts";
import type { SilentPeers } from "../core/network/peers/detector.ts";
import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type { ReceiverStatus } from "../model/nodes/node.ts";
import type { RouteTable } from "../model/calls/rpc.ts";
import type { Agent } from "../roles/agent/agent.ts";
import type {
  AgentData,
  AgentFloating,
  AgentNetworks,
  AgentProxy,
} from "../roles/agent/agent_ports.ts";
import type { WitnessDoor } from "../roles/agent/lease_ports.ts";
import type { ListVolumes } from "../roles/agent/volume_news.ts";
import type { NodeCalls } from "../roles/exchange/node_calls.ts";
import type { Leader } from "../roles/manager/cluster_work.ts";
import type { Manager } from "../roles/manager/manager.ts";
import type { FleetNode } from "../roles/node/fleet_node.ts";
import type { OpenLogins } from "../api/ui/logins.ts";
import type { FeatureParts } from "../api/routes/parts.ts";

export type RunningTasks =
  & Pick<Agent, "worker" | "waitingTasks" | "contact">
  & Pick<DockerExecutor, "fetchImage" | "describe">
  & Required<Pick<AgentNetworks, "applied">>
  & Pick<NameThread, "refusedNames">;

/** The part of the agent's machine that features use. */
export interface HostEnvironment {
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Runs a program. Returns its standard output, or undefined when it failed. */
  runHelper(command: string, args: readonly string[], input: string): Promise<string | undefined>;
}

/** What the agent's process gives to a feature. */
export interface Host {
  readonly options: AgentOptions;
  readonly env: HostEnvironment;
  readonly engine: Engine;
  readonly logger: Logger;
  readonly node: FleetNode;
  /** The agent's API with all rights. The audit log names `user`. */
  readonly api: (user: string) => (request: Request) => Promise<Response>;
  /** Undefined until the node is in a cluster. */
  readonly tasks: () => RunningTasks | undefined;
}

/** The effects that the kernel leaves to features. At most one feature provides each. */
export interface Ports extends
  Partial<Pick<Backend, "findPerson" | "registryLogin">>,
  Pick<
    DockerExecutorOptions,
    "imageSources" | "imageSupport" | "volumeSupport" | "backupSupport"
  > {
  readonly logins?: OpenLogins;
  /** Several features can add to these. */
  readonly routeParts?: Partial<FeatureParts>;
  readonly dialRegistry?: () => Promise<Duplex>;
  readonly floating?: AgentFloating;
  readonly listVolumes?: ListVolumes;
  readonly data?: AgentData;
  readonly witnessDoor?: () => WitnessDoor;
  readonly beginProxy?: (place: ProxyPlace) => NodeProxy;
}

/** What the proxy and the receiver need from a node that begins to run tasks. */
export interface ProxyPlace {
  readonly nodeId: string;
  readonly taskFolder: string;
  /** Makes sure that `taskFolder` is on a tmpfs. */
  readonly ensureInMemory: () => Promise<void>;
  readonly dataKeys: RecordKeys;
  readonly describeAgain: () => void;
}

export interface NodeProxy {
  readonly proxy: AgentProxy;
  readonly folders: TaskFolders;
  problems(): ReadonlyMap<string, string>;
  avoid(silent: SilentPeers): void;
  receiverStatus(): ReceiverStatus;
  /** Removes the receiver and its key, when the node leaves the cluster. */
  remove(signal: AbortSignal): Promise<void>;
}

/** What `open` has returned for another feature, which must be listed earlier. */
export type OwnOf = <Own extends object>(feature: NodeFeature<Own>) => Own;

/** What a feature does in the agent's process. `own` is what `open` has returned. */
export interface NodeFeature<Own extends object> {
  /** If the result has `start` and `close`, they run before the node starts and stops. */
  open?(host: Host, ownOf: OwnOf): Own;
  ports?(own: Own): Ports;
  /** What managers can ask of each node. */
  nodeCalls?(own: Own): NodeCalls;
  /** What nodes can ask of a manager. `core/pki/route_roles.ts` says who may ask. */
  managerCalls?(table: RouteTable, manager: () => Manager, own: Own): void;
  /** Starts the feature's loops each time that this node leads, and the managers agree. */
  lead?(leader: Leader, own: Own): void;
  /** Its loops also run while the managers differ. They must store only what the last release knows. */
  readonly leadsDuringUpgrade?: true;
}
