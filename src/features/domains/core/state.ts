import type { WebAssignment } from "@/src/model/calls/session.ts";

/** A task that answers the requests for a site. */
export interface WebServer {
  /** The task's id. */
  readonly name: string;
  readonly address: string;
  /** Whether the task is draining: it finishes its current requests but gets no new ones. */
  readonly drains: boolean;
  /** Absent for a task on this node, and while an upgrade still lets requests pass in clear. */
  readonly receiver?: {
    readonly nodeId: string;
    /** The node's address on the mesh's network. */
    readonly gateway: string;
  };
}

/** What a proxy and a receiver need to talk to those of other nodes. */
export interface NodeKeys {
  /** This node's certificate and key, as PEM. */
  readonly own: string;
  /** The certificates of all nodes, as PEM. */
  readonly trusted: string;
}

/** The desired state of the receiver on this node. */
export interface ReceiverState {
  readonly image: string;
  readonly auth?: string | undefined;
  readonly gateway: string;
  readonly keys: NodeKeys;
  /** The addresses of this node's tasks on the mesh's network. */
  readonly tasks: readonly string[];
}

/** The desired state of the proxy on this node. */
export interface WebState {
  readonly web: WebAssignment;
  /** Certificate chain and private key as one PEM text, by the certificate's id. */
  readonly certificates: ReadonlyMap<string, string>;
  /** The tasks of each service, by the service's id. */
  readonly servers: ReadonlyMap<string, readonly WebServer[]>;
  /** Absent in a cluster of one node. */
  readonly keys?: NodeKeys | undefined;
  /** The nodes whose tasks get requests in clear. A change needs a reload. */
  readonly clearNodes?: readonly string[] | undefined;
}

/** A task of the proxy on this node. */
export interface ProxyTask {
  readonly taskId: string;
  /** Absent until the task's container exists. */
  readonly containerId?: string | undefined;
}
