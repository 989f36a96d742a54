import type { WebAssignment } from "@/src/model/calls/session.ts";

/** A task that answers the requests for a site. */
export interface WebServer {
  /** The task's id. */
  readonly name: string;
  readonly address: string;
  /** Whether the task is draining: it finishes its current requests but gets no new ones. */
  readonly drains: boolean;
}

/** The desired state of the proxy on this node. */
export interface WebState {
  readonly web: WebAssignment;
  /** Certificate chain and private key as one PEM text, by the certificate's id. */
  readonly certificates: ReadonlyMap<string, string>;
  /** The tasks of each service, by the service's id. */
  readonly servers: ReadonlyMap<string, readonly WebServer[]>;
}

/** A task of the proxy on this node. */
export interface ProxyTask {
  readonly taskId: string;
  /** Absent until the task's container exists. */
  readonly containerId?: string | undefined;
}
