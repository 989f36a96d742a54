import { createPrivateKey, X509Certificate } from "node:crypto";
import type * as tls from "node:tls";
import { readSettingSync } from "../host/limited_file.ts";
import { close } from "../../base/duplex.ts";
import { FleetError, messageOf, withCause } from "../../base/errors.ts";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/log.ts";
import { parseAddress } from "../rpc/address.ts";
import { BoundedBySource } from "../rpc/bounded_by_source.ts";
import { limitedLogger } from "../rpc/log_limiter.ts";
import { TlsDuplex } from "./tls_duplex.ts";

/** Time limit for the TLS handshake, counted from when the connection is accepted. */
const HANDSHAKE_TIMEOUT_MS = 10_000;
/**
 * Limits on unauthenticated connections, in total and per source address. Two groups are counted
 * separately: connections still in the TLS handshake, and established connections without a client
 * certificate. When a group is at a limit, a new connection evicts an old one
 * ({@link BoundedBySource}).
 */
const MAX_HALF_OPEN = 256;
const MAX_HALF_OPEN_PER_SOURCE = 64;
/**
 * Limit for open connections. It guards against accidents rather than attacks, because an API
 * client can get root access anyway.
 */
const MAX_CONNECTIONS = 4_096;
/** How long a refused client has to read the reason. */
const LINGER_MS = 1_000;
/**
 * Organizational units that identify a node certificate. Nodes must not use the API, regardless of
 * which CA signed their certificates.
 */
const NODE_UNITS = new Set(["swarm-manager", "swarm-worker"]);

/**
 * Paths of the server's PEM files: a CA, a certificate and a key. A client that runs
 * `docker --tlsverify` needs the same three kinds of files.
 */
export interface TlsFiles {
  /** The CA that signs users' certificates. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export interface TlsServerOptions {
  /** `host:port`; port 0 picks a free one. */
  readonly address: string;
  readonly files: TlsFiles;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Whether clients without a certificate may present a token instead. By default they may not. */
  readonly takesTokens?: () => Promise<boolean>;
}

export interface TlsClient {
  /** The common name in the client's certificate; undefined without a certificate. */
  readonly name: string | undefined;
  /** Tells the server that a client without a certificate has presented a valid token. */
  proven(): void;
}

export interface TlsServer {
  /** The address that the server listens on. If port 0 was requested, it has the assigned port. */
  readonly address: string;
  /**
   * Reloads the PEM files. Only new connections use the reloaded certificates.
   * @throws FleetError invalid or forbidden for unusable files; the old certificates stay in use
   */
  reload(): void;
  close(): void;
}

/**
 * Serves the API over TLS. Clients need a certificate from the given CA, because the API can give
 * root access to every machine in the cluster. If `takesTokens` allows it, clients without a
 * certificate are also accepted, and `serve` must check their token.
 * @throws FleetError invalid or forbidden if the PEM files are unusable; conflict or unavailable if
 * the server cannot listen on the address
 */
export function serveTls(
  options: TlsServerOptions,
  serve: (connection: TlsDuplex, client: TlsClient) => Promise<void>,
): TlsServer {
  const { address, files, clock } = options;
  const logger = limitedLogger(options.logger, clock);
  let settings = tlsSettings(files);
  const { host, port } = parseAddress(address);
  const listener = listen(host, port);
  const halfOpen = new BoundedBySource<Deno.Conn>(MAX_HALF_OPEN, MAX_HALF_OPEN_PER_SOURCE);
  // Connections without a certificate or a valid token. Anyone can open these, so they have their
  // own limit and cannot crowd out clients with certificates.
  const unproven = new BoundedBySource<Deno.Conn>(MAX_HALF_OPEN, MAX_HALF_OPEN_PER_SOURCE);
  const open = new Set<TlsDuplex>();

  const accept = async (conn: Deno.TcpConn): Promise<void> => {
    const { hostname, port } = conn.remoteAddr;
    const from = hostname.includes(":") ? `[${hostname}]:${port}` : `${hostname}:${port}`;
    if (open.size >= MAX_CONNECTIONS) return close(conn);
    const victim = halfOpen.add(conn, hostname);
    if (victim) close(victim);
    conn.setKeepAlive(true);
    const connection = new TlsDuplex(conn, settings);
    const cancel = clock.after(HANDSHAKE_TIMEOUT_MS, () => connection.close());
    let socket: tls.TLSSocket;
    try {
      socket = await connection.secured;
    } catch (error) {
      logger.log("debug", "no TLS handshake on the API", { from, error: messageOf(error) });
      return connection.close();
    } finally {
      cancel();
      halfOpen.delete(conn);
    }
    open.add(connection);
    try {
      const hasNone = !hasCertificate(socket);
      const late = hasNone ? unproven.add(conn, hostname) : undefined;
      if (late) close(late);
      if (hasNone && await options.takesTokens?.()) {
        const client = { name: undefined, proven: () => void unproven.delete(conn) };
        return await serve(connection, client);
      }
      const refusal = refuse(socket);
      if (refusal === undefined) {
        return await serve(connection, { name: nameOf(socket), proven: () => {} });
      }
      logger.log("warn", "an API client was refused", { from, reason: refusal });
      await connection.write(refusalResponse(refusal));
      await connection.finish(LINGER_MS);
    } finally {
      unproven.delete(conn);
      connection.close();
      open.delete(connection);
    }
  };

  void (async () => {
    for await (const conn of listener) {
      accept(conn).catch((error: unknown) =>
        logger.log("debug", "an API connection ended", { error: messageOf(error) })
      );
    }
  })().catch((error: unknown) => {
    options.logger.faults?.note("agent-part-ended", withCause("the TCP listener", error));
    options.logger.log("error", "the API's TCP listener ended", { error: messageOf(error) });
  });
  const bound = listener.addr.port;
  return {
    address: host.includes(":") ? `[${host}]:${bound}` : `${host}:${bound}`,
    reload: () => {
      settings = tlsSettings(files);
    },
    close: () => {
      listener.close();
      for (const conn of halfOpen.values()) close(conn);
      for (const connection of open) connection.close();
    },
  };
}

function listen(hostname: string, port: number): Deno.TcpListener {
  try {
    return Deno.listen({ hostname, port });
  } catch (error) {
    const taken = error instanceof Deno.errors.AddrInUse;
    throw new FleetError(
      taken ? "conflict" : "unavailable",
      withCause(
        `cannot serve the API on ${hostname}:${port}`,
        taken ? "the address is in use; choose another --tcp-addr" : error,
      ),
      { cause: error },
    );
  }
}

/** The certificate's common name; empty when it has none, or several. */
function nameOf(socket: tls.TLSSocket): string {
  const { CN } = socket.getPeerCertificate().subject as unknown as { CN?: unknown };
  return typeof CN === "string" ? CN.slice(0, 128) : "";
}

const hasCertificate = (socket: tls.TLSSocket): boolean =>
  socket.getPeerCertificate()?.subject !== undefined;

/** Why this client is refused; undefined when it is accepted. */
function refuse(socket: tls.TLSSocket): string | undefined {
  const certificate = socket.getPeerCertificate();
  if (!hasCertificate(socket)) {
    return "a client certificate is necessary: docker --tlsverify --tlscert … --tlskey …";
  }
  if (!socket.authorized) {
    return `the client certificate is not valid here (${socket.authorizationError})`;
  }
  const unit = (certificate.subject as unknown as { OU?: unknown }).OU;
  if (typeof unit === "string" && NODE_UNITS.has(unit)) {
    return "this is the certificate of a node, not of a user; use one of another CA";
  }
  return undefined;
}

/** The response for a refused client, sent without reading the client's request. */
function refusalResponse(reason: string): Uint8Array {
  const body = JSON.stringify({ message: reason });
  return new TextEncoder().encode(
    `HTTP/1.1 403 Forbidden\r\nContent-Type: application/json\r\nContent-Length: ${
      new TextEncoder().encode(body).length
    }\r\nConnection: close\r\n\r\n${body}`,
  );
}

/**
 * Loads and validates the PEM files. Without this check, the runtime would accept invalid files and
 * then fail every handshake.
 */
function tlsSettings(files: TlsFiles): tls.TlsOptions {
  const [ca, cert, key] = [
    readPem("--tlscacert", files.ca),
    readPem("--tlscert", files.cert),
    readPem("--tlskey", files.key),
  ];
  try {
    new X509Certificate(ca);
    if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
      throw new Error("the key does not belong to the certificate");
    }
    return {
      ...{ ca, cert, key },
      minVersion: "TLSv1.3",
      requestCert: true,
      // Complete the handshake even without a valid client certificate, so that the server can tell
      // the client why it is refused.
      rejectUnauthorized: false,
    };
  } catch (error) {
    throw new FleetError(
      "invalid",
      withCause(`the API cannot be served with ${files.cert}, ${files.key} and ${files.ca}`, error),
      { cause: error },
    );
  }
}

function readPem(flag: string, path: string): string {
  try {
    const { mode } = Deno.statSync(path);
    if (flag === "--tlskey" && ((mode ?? 0) & 0o077) !== 0) {
      throw new FleetError("forbidden", `${path} is open to others: chmod 600 ${path}`);
    }
    return readSettingSync(path);
  } catch (error) {
    if (error instanceof FleetError) throw error;
    throw new FleetError("invalid", `${flag} ${path}: ${messageOf(error)}`, { cause: error });
  }
}
