/** The listener on TCP 2377: handshakes, identities, and connection limits. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import type { AddressInfo, Socket } from "node:net";
import * as tls from "node:tls";
import type { Clock } from "../../base/clock.ts";
import { FleetError, withCause } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type {
  CredentialsSource,
  Lane,
  Peer,
  RpcListener,
  TlsCredentials,
} from "../../model/calls/rpc.ts";
import { formatAddress, parseAddress } from "./address.ts";
import { BoundedBySource } from "./bounded_by_source.ts";
import { Connection } from "./connection.ts";
import * as bound from "./limits.ts";
import { limitedLogger } from "./log_limiter.ts";
import { describePeer, identify, isUntimely, pemOf } from "./peer.ts";
import type { Routes } from "./routes.ts";
import { socketChannel } from "./socket_channel.ts";
import { noteCall } from "./last_calls.ts";

export interface RpcServerOptions {
  /** The address to listen on, such as `0.0.0.0:2377`. Port 0 picks a free port. */
  readonly address: string;
  readonly credentials: CredentialsSource;
  /** Certificates of other clusters are refused, even if they have the same root. */
  readonly clusterId: string;
  readonly routes: Routes;
  /**
   * Returns a reason to refuse a node despite its valid certificate: the node was removed, or its
   * role has changed. Called at the handshake and again for every stream. Only the call at the
   * handshake gets `certPem`.
   */
  readonly refuse?: (peer: Peer, certPem?: string) => string | undefined;
  /**
   * Whether to offer the bulk lane, which is a separate connection for long or large streams. Tests
   * set this to false to imitate a manager that does not support the bulk lane.
   */
  readonly lanes?: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Starts to listen.
 * @throws FleetError conflict when the port is in use, unavailable when it cannot be bound
 */
export async function listenRpc(options: RpcServerOptions): Promise<RpcListener> {
  const server = new RpcServer(options);
  await server.listen();
  return server;
}

interface Accepted {
  readonly peer: Peer;
  /** The peer's certificate (DER); missing for callers without one. */
  readonly certificate: Uint8Array | undefined;
}

class RpcServer implements RpcListener {
  readonly #options: RpcServerOptions;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #server: tls.Server;
  readonly #halfOpen = new BoundedBySource<Socket>(
    bound.MAX_HALF_OPEN,
    bound.MAX_HALF_OPEN_PER_SOURCE,
  );
  /**
   * Sockets that are still in the TLS handshake, keyed by remote address and port. Address and port
   * are the only way to match a TLS socket to its underlying TCP socket.
   */
  readonly #bySocketName = new Map<string, { raw: Socket; cancelTimer: () => void }>();
  readonly #anonymous = new BoundedBySource<Connection>(
    bound.MAX_ANONYMOUS,
    bound.MAX_ANONYMOUS_PER_SOURCE,
  );
  readonly #accepted = new Map<Connection, Accepted>();
  /** Each node's connections with their lanes, oldest first. */
  readonly #byNode = new Map<string, Map<Connection, Lane>>();
  readonly #unsubscribe: () => void;
  #address: string;

  constructor(options: RpcServerOptions) {
    this.#options = options;
    this.#clock = options.clock;
    this.#logger = limitedLogger(options.logger, options.clock);
    this.#address = options.address;
    this.#server = tls.createServer({
      ...secureContext(options.credentials.current()),
      requestCert: true,
      // Let callers without a certificate connect, so that they can join the cluster. #admit
      // refuses invalid certificates.
      rejectUnauthorized: false,
      ALPNProtocols: options.lanes === false
        ? [bound.PROTOCOL]
        : [bound.BULK_PROTOCOL, bound.PROTOCOL],
      minVersion: "TLSv1.3",
      // The runtime keeps a socket with an unfinished handshake until this timeout expires, even if
      // the connection has closed. With the default of two minutes, a flood of connections would
      // use a lot of memory.
      handshakeTimeout: bound.HANDSHAKE_TIMEOUT_MS,
    });
    this.#server.on("connection", (raw: Socket) => this.#onRaw(raw));
    this.#server.on("secureConnection", (socket: tls.TLSSocket) => this.#onSecure(socket));
    this.#server.on("tlsClientError", (error: Error) => {
      this.#logger.log("debug", `TLS handshake failed: ${error.message}`);
    });
    this.#server.on("error", (error: Error) => {
      this.#logger.log("error", `listener on ${this.#address}: ${error.message}`);
    });
    this.#unsubscribe = options.credentials.onChange(() => this.#onCredentials());
  }

  get address(): string {
    return this.#address;
  }

  async listen(): Promise<void> {
    const { host, port } = parseAddress(this.#options.address);
    await new Promise<void>((resolve, reject) => {
      const onError = (error: Error & { code?: string }) => {
        this.#unsubscribe();
        const kind = error.code === "EADDRINUSE" ? "conflict" : "unavailable";
        reject(
          new FleetError(kind, withCause(`cannot listen on ${this.#address}`, error), {
            cause: error,
          }),
        );
      };
      this.#server.once("error", onError);
      this.#server.listen({ host, port }, () => {
        this.#server.off("error", onError);
        resolve();
      });
    });
    this.#address = formatAddress(host, (this.#server.address() as AddressInfo).port);
  }

  closeConnectionsOf(nodeId: string): void {
    const reason = `node ${nodeId} is no longer part of the cluster or has changed its role`;
    for (const connection of [...this.#byNode.get(nodeId)?.keys() ?? []]) {
      connection.close("forbidden", reason);
    }
  }

  closeRefusedOf(nodeId: string): void {
    for (const connection of [...this.#byNode.get(nodeId)?.keys() ?? []]) {
      const { peer, certificate } = this.#accepted.get(connection)!;
      const reason = certificate && this.#options.refuse?.(peer, pemOf(certificate));
      if (reason) connection.close("forbidden", reason);
    }
  }

  async close(): Promise<void> {
    this.#unsubscribe();
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const raw of this.#halfOpen.values()) this.#dropHalfOpen(raw);
    for (const connection of [...this.#accepted.keys()]) {
      connection.close("unavailable", `manager ${this.#address} is stopping`);
    }
    await closed;
  }

  /** New handshakes use the new credentials; open connections stay as they are. */
  #onCredentials(): void {
    try {
      this.#server.setSecureContext(secureContext(this.#options.credentials.current()));
      this.#options.logger.faults?.end("certificate-unused");
    } catch (error) {
      this.#options.logger.faults?.note("certificate-unused", error);
      const sentence = withCause("new certificate cannot be used, the old one stays", error);
      this.#options.logger.log("error", sentence);
    }
  }

  // --- before the end of the handshake ---

  #onRaw(raw: Socket): void {
    const source = raw.remoteAddress;
    if (source === undefined || this.#accepted.size >= bound.MAX_CONNECTIONS) {
      raw.destroy();
      return;
    }
    noteCall(source, this.#clock.now());
    const name = socketName(raw);
    const cancelTimer = this.#clock.after(bound.HANDSHAKE_TIMEOUT_MS, () => {
      this.#logger.log("debug", `no TLS handshake by ${name} in time`);
      this.#dropHalfOpen(raw);
    });
    this.#bySocketName.set(name, { raw, cancelTimer });
    raw.once("close", () => this.#forgetHalfOpen(raw, name));
    const victim = this.#halfOpen.add(raw, source);
    if (victim) this.#dropHalfOpen(victim);
  }

  #dropHalfOpen(raw: Socket): void {
    this.#forgetHalfOpen(raw, socketName(raw));
    raw.destroy();
  }

  #forgetHalfOpen(raw: Socket, name: string): void {
    this.#halfOpen.delete(raw);
    const entry = this.#bySocketName.get(name);
    if (entry?.raw !== raw) return;
    entry.cancelTimer();
    this.#bySocketName.delete(name);
  }

  // --- after the handshake ---

  #onSecure(socket: tls.TLSSocket): void {
    const name = socketName(socket);
    const entry = this.#bySocketName.get(name);
    if (!entry || socket.destroyed) {
      // The connection was dropped just as the handshake finished.
      socket.on("error", () => {});
      socket.destroy();
      return;
    }
    this.#forgetHalfOpen(entry.raw, name);
    const peer = this.#admit(socket);
    if (typeof peer === "string") this.#refuse(socket, name, peer);
    else this.#serve(socket, name, peer);
  }

  /** Returns the peer's identity, or a string with the reason for refusing the peer. */
  #admit(socket: tls.TLSSocket): Peer | string {
    if (laneOf(socket) === undefined) {
      return `it does not speak ${bound.PROTOCOL} (another version?)`;
    }
    // A resumed session would skip verification against the current root certificates.
    if (socket.isSessionReused()) return "TLS session resumption is not served";
    const certificate = socket.getPeerCertificate();
    if (certificate?.subject === undefined) return { role: "anonymous" };
    if (!socket.authorized) {
      return `its certificate is not valid in this cluster, or not by this machine's clock (${socket.authorizationError})`;
    }
    const peer = identify(certificate, this.#clock.now());
    if (typeof peer === "string") return peer;
    if (peer.clusterId !== this.#options.clusterId) {
      return `node ${peer.nodeId} belongs to another cluster`;
    }
    return this.#options.refuse?.(peer, pemOf(certificate.raw)) ?? peer;
  }

  #refuse(socket: tls.TLSSocket, name: string, reason: string): void {
    this.#logger.log("warn", `connection refused: ${reason}`, { address: name });
    const certificate = socket.getPeerCertificate();
    const mayBeClock = certificate?.subject &&
      (!socket.authorized || isUntimely(certificate, this.#clock.now()));
    new Connection({
      channel: socketChannel(socket),
      dialler: false,
      peer: { role: "anonymous" },
      peerLabel: name,
      limits: bound.LIMITS.anonymous,
      clock: this.#clock,
    }).close(
      "forbidden",
      withCause(`manager ${this.#address} refused the connection`, reason),
      mayBeClock ? "clock" : undefined,
    );
  }

  #serve(socket: tls.TLSSocket, remoteAddress: string, peer: Peer): void {
    const { routes, refuse } = this.#options;
    const peerLabel = `${describePeer(peer)} (${remoteAddress})`;
    const serving = {
      remoteAddress,
      clock: this.#clock,
      logger: this.#logger,
      ...(refuse ? { refuse } : {}),
    };
    const connection = new Connection({
      channel: socketChannel(socket),
      dialler: false,
      peer,
      peerLabel,
      limits: bound.LIMITS[peer.role],
      clock: this.#clock,
      serve: (stream, route) => routes.serve(stream, route, serving),
      onClosed: (reason) => this.#onClosed(connection, peer, peerLabel, reason),
    });
    this.#accepted.set(connection, { peer, certificate: socket.getPeerCertificate()?.raw });
    const victim = peer.role === "anonymous"
      ? this.#anonymous.add(connection, socket.remoteAddress ?? "")
      : this.#addOfNode(peer.nodeId, laneOf(socket) ?? "control", connection);
    victim?.close("unavailable", "too many connections, the oldest is given up");
  }

  #addOfNode(nodeId: string, lane: Lane, connection: Connection): Connection | undefined {
    const own = this.#byNode.get(nodeId) ?? new Map<Connection, Lane>();
    this.#byNode.set(nodeId, own.set(connection, lane));
    const alike = [...own].filter(([, other]) => other === lane);
    return alike.length > bound.MAX_CONNECTIONS_PER_NODE ? alike[0]![0] : undefined;
  }

  #onClosed(connection: Connection, peer: Peer, peerLabel: string, reason: FleetError): void {
    this.#accepted.delete(connection);
    this.#anonymous.delete(connection);
    if (peer.role !== "anonymous") {
      const own = this.#byNode.get(peer.nodeId);
      own?.delete(connection);
      if (own?.size === 0) this.#byNode.delete(peer.nodeId);
    }
    const level = reason.kind === "invalid" ? "warn" : "debug";
    this.#logger.log(level, `connection of ${peerLabel} ended: ${reason.message}`);
  }
}

/**
 * Validates the credentials and returns them as arguments for `setSecureContext`. Under Deno,
 * `setSecureContext` accepts invalid credentials without an error, and every later handshake fails.
 * @throws when the PEM texts are unreadable or the key does not match the certificate
 */
function secureContext(credentials: TlsCredentials): { ca: string; cert: string; key: string } {
  const leaf = new X509Certificate(credentials.certPem);
  new X509Certificate(credentials.caPem);
  if (!leaf.checkPrivateKey(createPrivateKey(credentials.keyPem))) {
    throw new FleetError("invalid", "the key does not belong to the certificate");
  }
  return { ca: credentials.caPem, cert: credentials.certPem, key: credentials.keyPem };
}

/**
 * Returns the lane (control or bulk traffic) that the client chose through ALPN. Returns undefined
 * if the client speaks neither lane's protocol.
 */
function laneOf({ alpnProtocol }: tls.TLSSocket): Lane | undefined {
  if (alpnProtocol === bound.BULK_PROTOCOL) return "bulk";
  return alpnProtocol === bound.PROTOCOL ? "control" : undefined;
}

function socketName(socket: Socket): string {
  return formatAddress(socket.remoteAddress ?? "?", socket.remotePort ?? 0);
}
