/** The RPC client: connects, verifies the server, makes calls and opens streams. */
import * as tls from "node:tls";
import type { Clock } from "../../base/clock.ts";
import { FleetError, kindOf, messageOf, withCause } from "../../base/errors.ts";
import type {
  CallOptions,
  CredentialsSource,
  DialOptions,
  OpenOptions,
  Peer,
  RpcCaller,
  RpcDialer,
  RpcStream,
} from "../../model/calls/rpc.ts";
import { parseAddress } from "./address.ts";
import { Connection } from "./connection.ts";
import * as bound from "./limits.ts";
import { identify, isUntimely, pemOf } from "./peer.ts";
import { OneBufferReader, socketChannel } from "./socket_channel.ts";

export interface DialerOptions {
  readonly credentials: CredentialsSource;
  /** The cluster that the server must belong to. */
  readonly clusterId: string;
  /**
   * An extra check for a manager whose certificate is valid. If the manager must not be trusted,
   * returns the reason; otherwise returns undefined.
   */
  readonly refuse?: (peer: Peer, certPem?: string) => string | undefined;
  readonly clock: Clock;
}

/** Connects with this node's certificate. */
export function rpcDialer(options: DialerOptions): RpcDialer {
  return {
    connect(address: string, dial: DialOptions = {}): Promise<RpcCaller> {
      const { caPem, certPem, keyPem } = options.credentials.current();
      return connect(address, {
        ...dial,
        clock: options.clock,
        tls: { ca: caPem, cert: certPem, key: keyPem },
        protocols: dial.lane === "bulk" ? [bound.BULK_PROTOCOL, bound.PROTOCOL] : [bound.PROTOCOL],
        check: (peer, certPem) =>
          checkServer(peer, options.clusterId, dial.expectNodeId) ??
            (typeof peer === "string" ? undefined : options.refuse?.(peer, certPem)),
      });
    },
  };
}

export interface AnonymousDialOptions {
  readonly clock: Clock;
  /**
   * The root certificate to verify the server against. Use the value `unverified` only to fetch the
   * root certificate itself. The caller must then check the certificate's digest, and must not
   * trust anything else from that connection.
   */
  readonly caPem: string | "unverified";
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
}

/** Connects without a certificate, to join a cluster. */
export function connectAnonymously(
  address: string,
  options: AnonymousDialOptions,
): Promise<RpcCaller> {
  const { caPem, ...rest } = options;
  return connect(address, {
    ...rest,
    protocols: [bound.PROTOCOL],
    tls: caPem === "unverified" ? { rejectUnauthorized: false } : { ca: caPem },
    check: (peer) => typeof peer !== "string" || caPem === "unverified" ? undefined : peer,
  });
}

interface ConnectOptions {
  readonly clock: Clock;
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
  readonly tls: { ca?: string; cert?: string; key?: string; rejectUnauthorized?: boolean };
  readonly protocols: readonly string[];
  /**
   * Returns a reason to refuse the server, if any. `peer` is the server's identity, or an error
   * message if the server could not be identified.
   */
  readonly check: (peer: Peer | string, certPem: string) => string | undefined;
}

async function connect(address: string, options: ConnectOptions): Promise<RpcCaller> {
  options.signal?.throwIfAborted();
  const { host, port } = parseAddress(address);
  const timeoutMs = options.timeoutMs ?? bound.CONNECT_TIMEOUT_MS;
  const onread = options.protocols.includes(bound.BULK_PROTOCOL)
    ? new OneBufferReader()
    : undefined;
  const socket = tls.connect({
    host,
    port,
    ...(onread && { onread }),
    ...options.tls,
    servername: bound.MANAGER_SERVER_NAME,
    ALPNProtocols: [...options.protocols],
    minVersion: "TLSv1.3",
  });
  let step = "no TCP connection";
  socket.once("connect", () => step = "TCP connected, the TLS handshake did not finish");
  let connection: Connection | undefined;
  // Rejects with the first failure while connecting. Later socket errors are handled by the
  // `Connection`.
  const failed = Promise.withResolvers<never>();
  failed.promise.catch(() => {});
  const onSocketError = (error: Error) => failed.reject(dialError(address, error));
  const onSocketClose = () => failed.reject(dialError(address, new Error("closed by the server")));
  const onAbort = () => failed.reject(options.signal?.reason);
  socket.on("error", onSocketError);
  socket.on("close", onSocketClose);
  options.signal?.addEventListener("abort", onAbort, { once: true });
  const cancelTimer = options.clock.after(timeoutMs, () => {
    const sentence = `cannot reach manager ${address} within ${timeoutMs / 1000} s: ${step}`;
    failed.reject(new FleetError("timeout", sentence));
  });
  try {
    const secured = new Promise<void>((resolve) => socket.once("secureConnect", () => resolve()));
    await Promise.race([secured, failed.promise]);
    const peer = serverIdentity(socket, address, options);
    step = "the TLS handshake finished, the manager does not answer";
    connection = new Connection({
      channel: socketChannel(socket, onread),
      dialler: true,
      peer,
      peerLabel: `manager ${address}`,
      limits: bound.LIMITS.manager,
      clock: options.clock,
    });
    socket.off("close", onSocketClose);
    await Promise.race([connection.answered(), failed.promise]);
    return new RpcClient(connection, address, options.clock);
  } catch (error) {
    connection?.destroy(new FleetError("canceled", "the dialling side gave up"));
    socket.destroy();
    throw error;
  } finally {
    cancelTimer();
    options.signal?.removeEventListener("abort", onAbort);
  }
}

function serverIdentity(socket: tls.TLSSocket, address: string, options: ConnectOptions): Peer {
  if (!options.protocols.includes(socket.alpnProtocol || "")) {
    throw new FleetError(
      "unavailable",
      `${address} answers, but does not speak ${bound.PROTOCOL}: not fleet, or another version`,
    );
  }
  const certificate = socket.getPeerCertificate();
  const identity = identify(certificate, options.clock.now());
  const fault = options.check(identity, pemOf(certificate.raw));
  if (fault !== undefined) {
    const suspect = isUntimely(certificate, options.clock.now()) ? "clock" : undefined;
    throw new FleetError("unauthorized", withCause(`manager ${address} cannot be trusted`, fault), {
      facts: { suspect },
    });
  }
  return typeof identity === "string" ? { role: "anonymous" } : identity;
}

function checkServer(
  peer: Peer | string,
  clusterId: string,
  expectNodeId: string | undefined,
): string | undefined {
  if (typeof peer === "string") return peer;
  if (peer.role !== "manager") return "its certificate is not that of a manager";
  if (peer.clusterId !== clusterId) return `it belongs to another cluster (${peer.clusterId})`;
  if (expectNodeId !== undefined && peer.nodeId !== expectNodeId) {
    return `it is node ${peer.nodeId}, not ${expectNodeId}`;
  }
  return undefined;
}

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network unreachable",
  ETIMEDOUT: "connection timed out",
  ECONNRESET: "connection reset",
  ENOTFOUND: "unknown host name",
};

function dialError(address: string, error: Error & { code?: string }): FleetError {
  const code = error.code ?? "";
  if (/^(CERT_|ERR_TLS_|UNABLE_TO_|SELF_SIGNED|DEPTH_ZERO)/.test(code)) {
    const failure = withCause(`manager ${address} cannot be trusted`, error);
    return new FleetError(
      "unauthorized",
      // Deno gives a certificate that is not valid yet the code of an unknown issuer.
      `${failure}; its clock or this machine's is wrong (compare date -u), or it has another root CA`,
      { cause: error, facts: { suspect: "clock" } },
    );
  }
  const why = REASONS[code] ?? error.message;
  return new FleetError("unavailable", withCause(`cannot reach manager ${address}`, why), {
    cause: error,
  });
}

class RpcClient implements RpcCaller {
  constructor(
    readonly connection: Connection,
    readonly address: string,
    readonly clock: Clock,
  ) {}

  get peer(): Peer {
    return this.connection.peer;
  }

  get closed(): AbortSignal {
    return this.connection.closed;
  }

  async call(route: string, body: unknown, options: CallOptions = {}): Promise<unknown> {
    options.signal?.throwIfAborted();
    const stream = this.connection.open(route);
    const timeoutMs = options.timeoutMs ?? bound.CALL_TIMEOUT_MS;
    const cancelTimer = this.clock.after(timeoutMs, () => {
      const sentence = `manager ${this.address} did not answer ${route} within ${timeoutMs} ms`;
      stream.cancel(sentence, "timeout");
    });
    const onAbort = () => stream.cancel(...cancelWords(options.signal));
    options.signal?.addEventListener("abort", onAbort, { once: true });
    try {
      // If sending fails, fail the stream, so that reading the answer throws the same error.
      if (body !== undefined) stream.send(body).catch((error) => failStream(stream, error));
      stream.end().catch(() => {});
      const answer = await stream.next();
      return answer.done ? undefined : answer.value;
    } catch (error) {
      throw options.signal?.aborted ? options.signal.reason : error;
    } finally {
      cancelTimer();
      options.signal?.removeEventListener("abort", onAbort);
      stream.closeBoth();
    }
  }

  open(route: string, meta?: unknown, options: OpenOptions = {}): RpcStream {
    options.signal?.throwIfAborted();
    const stream = this.connection.open(route, meta);
    stream.widen(options.windowBytes);
    const { signal } = options;
    if (signal) {
      const onAbort = () => stream.cancel(...cancelWords(signal));
      signal.addEventListener("abort", onAbort, { once: true });
      stream.onOver = () => signal.removeEventListener("abort", onAbort);
    }
    return stream;
  }

  close(): void {
    this.connection.close("canceled", "the calling side closed the connection");
  }
}

function failStream(stream: { cancel: RpcStream["cancel"] }, error: unknown): void {
  stream.cancel(messageOf(error), kindOf(error));
}

function cancelWords(signal: AbortSignal | undefined): [string, ReturnType<typeof kindOf>] {
  const kind = kindOf(signal?.reason);
  return [messageOf(signal?.reason), kind === "internal" ? "canceled" : kind];
}
