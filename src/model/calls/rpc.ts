/**
 * The interface for calls between nodes on TCP 2377. It is in `src/model`, because `src/roles` must
 * not import the adapters that implement it.
 */
import type { ErrorKind } from "../../base/errors.ts";

/**
 * The peer's identity from its verified certificate; `anonymous` for a peer without a certificate.
 */
export type Peer =
  | { readonly role: "manager" | "worker"; readonly nodeId: string; readonly clusterId: string }
  | { readonly role: "anonymous" };

export type PeerRole = Peer["role"];

/**
 * The purpose of a connection. Each lane has its own connection limit, so that long-lived or large
 * streams (`bulk`) cannot crowd out the connections for raft and sessions (`control`).
 */
export type Lane = "control" | "bulk";

/** PEM texts. `certPem` is the leaf followed by intermediates, `caPem` one or more roots. */
export interface TlsCredentials {
  readonly caPem: string;
  readonly certPem: string;
  readonly keyPem: string;
}

/**
 * Supplies TLS credentials. Each new handshake uses `current()`, while open connections keep the
 * credentials they started with. `onChange` returns a function that unsubscribes.
 */
export interface CredentialsSource {
  current(): TlsCredentials;
  onChange(listener: () => void): () => void;
}

export interface RpcContext {
  readonly route: string;
  readonly peer: Peer;
  /** The caller's address and port, such as `10.0.0.7:51234` or `[fd00::7]:51234`. */
  readonly remoteAddress: string;
  /** Aborts when the caller cancels, the connection ends or the server stops. */
  readonly signal: AbortSignal;
}

/**
 * Handles a JSON request and returns a JSON response. If the handler throws a FleetError, the
 * caller gets the error's kind and message. Any other error is logged on the handler's side, and
 * the caller only gets the kind `internal`.
 */
export type UnaryHandler = (body: unknown, context: RpcContext) => Promise<unknown>;

/**
 * Serves one stream, which ends when the promise resolves. If the promise rejects, the error is
 * reported to the caller in the same way as for a {@link UnaryHandler}.
 */
export type StreamHandler = (stream: RpcStream, context: RpcContext) => Promise<void>;

/**
 * One stream, with messages in both directions. Iterating returns the peer's messages in order: a
 * `Uint8Array` for a binary message, the parsed value for JSON. The iteration ends after the peer's
 * `end()`, and throws a FleetError if the stream fails.
 *
 * If the calling side leaves the iteration early, the stream is cancelled. If a handler does so,
 * the stream stays open, and all further messages are dropped.
 */
export interface RpcStream extends AsyncIterable<unknown> {
  /** The JSON value that was passed to `open`. */
  readonly meta: unknown;
  readonly peer: Peer;
  /**
   * Aborts with a FleetError when the stream fails or is cancelled, or when its connection ends.
   */
  readonly signal: AbortSignal;
  /**
   * Sends a `Uint8Array` as a binary message, and any other value as JSON. Do not change the bytes
   * before the promise resolves, because they are not copied. The promise resolves when the
   * connection has taken the whole message. Await it, so that a slow receiver slows the sender
   * down.
   */
  send(message: unknown): Promise<void>;
  /**
   * Writes queued messages to the socket synchronously; useful before work that blocks the event
   * loop. Returns false if messages of this stream are still queued.
   */
  flush(): boolean;
  /** Tells the peer that no more messages follow; the peer can still send. */
  end(): Promise<void>;
  /** Ends both directions at once; the peer gets `kind` (default `canceled`) and the reason. */
  cancel(reason?: string, kind?: ErrorKind): void;
}

export interface CallOptions {
  readonly signal?: AbortSignal;
  /** Time limit in milliseconds. Default 10,000. */
  readonly timeoutMs?: number;
}

export interface OpenOptions {
  readonly signal?: AbortSignal;
  /** How many bytes the server can send ahead of the reader. Default 256 KiB. */
  readonly windowBytes?: number;
}

/** The calling side of a connection. */
export interface RpcCaller {
  /**
   * The server's identity. Its certificate is verified, except while a joining node fetches the
   * root CA.
   */
  readonly peer: Peer;
  /** The server's address. */
  readonly address: string;
  /** Aborts when the connection has ended; the reason is a FleetError. */
  readonly closed: AbortSignal;
  /**
   * @throws FleetError the handler's error, `timeout` if no response arrives in time, or the error
   * that ended the connection
   */
  call(route: string, body: unknown, options?: CallOptions): Promise<unknown>;
  /**
   * Opens a stream without waiting for the server. If the server refuses the stream, the stream
   * fails.
   */
  open(route: string, meta?: unknown, options?: OpenOptions): RpcStream;
  close(): void;
}

export interface RouteOptions {
  /** The roles that can call the route. `anonymous` is a caller without a certificate. */
  readonly roles: readonly PeerRole[];
}

/** The routes that other nodes can call. Each name can only be registered once. */
export interface RouteTable {
  route(name: string, options: RouteOptions, handler: UnaryHandler): void;
  streamRoute(name: string, options: RouteOptions, handler: StreamHandler): void;
}

export interface RpcListener {
  /** The bound address, with the real port if port 0 was requested. */
  readonly address: string;
  /** Closes every connection of the node `nodeId` at once; open streams fail with `forbidden`. */
  closeConnectionsOf(nodeId: string): void;
  /** Closes each connection from the node `nodeId` whose certificate is no longer accepted. */
  closeRefusedOf(nodeId: string): void;
  /** Stops listening and closes all connections. */
  close(): Promise<void>;
}

export interface RpcDialer {
  /**
   * Connects with this node's certificate. The server's certificate must chain to the root CA and
   * be valid for the name `swarm-manager`.
   * @throws FleetError unavailable, timeout, unauthorized; the message contains the address
   */
  connect(address: string, options?: DialOptions): Promise<RpcCaller>;
}

export interface DialOptions {
  readonly signal?: AbortSignal;
  /** Time limit in milliseconds for TCP, TLS and the manager's first answer. Default 5,000. */
  readonly timeoutMs?: number;
  /** Id of the node that must answer: a server with another node's certificate is refused. */
  readonly expectNodeId?: string;
  /** Default `control`. A manager without support for lanes treats both lanes alike. */
  readonly lane?: Lane;
}
