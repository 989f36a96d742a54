/**
 * The TLS port on which a node serves its volume data to other nodes, and the client for that port.
 * The port also serves the node's work as a witness.
 */
import { close, type Duplex, writeAll } from "@/src/base/duplex.ts";
import { causeSuffix, FleetError, messageOf } from "@/src/base/errors.ts";
import type { Logger } from "@/src/base/log.ts";
import { VOLUME_PORT } from "@/src/model/nodes/node_ports.ts";
import { createWebCertificate } from "@/src/adapters/crypto/web_certificate.ts";
import { type Opening, openInTunnel } from "@/src/adapters/wireguard/firewall.ts";

const TICKET_BYTES = 32;
/** How long a ticket is valid, and how long a new connection may take to send its ticket. */
const TICKET_MS = 30_000;
/** Takes the place of a ticket in a question to a witness, which has its own authentication. */
export const WITNESS_TICKET = "witness".padEnd(2 * TICKET_BYTES);
/** A witness keeps its listener, and with it the certificate, for as long as its agent runs. */
const CERTIFICATE_MS = 20 * 365 * 86_400_000;
const CONNECT_MS = 10_000;
/**
 * Maximum number of connections that have not sent a ticket yet. Further connections are closed at
 * once.
 */
const MAX_UNAUTHENTICATED = 32;
/**
 * The host name in the certificate of every node's volume listener. A connecting node verifies this
 * fixed name instead of the address that it dialed.
 */
const CERTIFICATE_NAME = "127.0.0.1";

/** The details that another node needs to open a single connection. */
export interface Ticket {
  readonly port: number;
  readonly ticket: string;
  readonly certificate: string;
}

/**
 * Accepts connections from other nodes for transferring volume data. Each connection must present a
 * single-use ticket. The port is closed when no ticket is left, unless the node is a witness. The
 * connecting node gets the ticket and this listener's certificate from the leader, over the
 * cluster's authenticated connections.
 */
export class TransferListener {
  readonly #logger: Logger;
  readonly #tickets = new Map<string, (connection: Duplex) => Promise<void>>();
  #open: { listener: Deno.TlsListener; certificate: string; opening: Opening } | undefined;
  #witness: ((connection: Duplex) => Promise<void>) | undefined;
  #unauthenticated = 0;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Creates a ticket, and calls `serve` with the connection that sends this ticket. */
  async admit(serve: (connection: Duplex) => Promise<void>): Promise<Ticket> {
    this.#open ??= this.#listen();
    const { listener, certificate, opening } = this.#open;
    const ticket = crypto.getRandomValues(new Uint8Array(TICKET_BYTES)).toHex();
    this.#tickets.set(ticket, async (connection) => {
      try {
        await serve(connection);
      } finally {
        this.#closeUnused();
      }
    });
    const timer = setTimeout(() => {
      if (this.#tickets.delete(ticket)) this.#closeUnused();
    }, TICKET_MS);
    Deno.unrefTimer(timer);
    await opening.ready;
    return { port: (listener.addr as Deno.NetAddr).port, ticket, certificate };
  }

  /**
   * Keeps the port open until {@link release}, and calls `serve` with each connection that sends
   * {@link WITNESS_TICKET}. Returns the port, which is `port` if possible.
   */
  keepOpen(serve: (connection: Duplex) => Promise<void>, port?: number): number {
    this.#open ??= this.#listen(port);
    const { listener } = this.#open;
    this.#witness = serve;
    return (listener.addr as Deno.NetAddr).port;
  }

  /** Ends this node's service as a witness. */
  release(): void {
    this.#witness = undefined;
    this.#closeUnused();
  }

  close(): void {
    this.#tickets.clear();
    this.release();
  }

  #closeUnused(): void {
    if (this.#tickets.size > 0 || this.#witness) return;
    this.#open?.listener.close();
    this.#open?.opening.close();
    this.#open = undefined;
  }

  /** Listens on the preferred port, or else on any free one, with IPv6 if the machine has it. */
  #listen(preferred = VOLUME_PORT) {
    const { certPem, keyPem } = createWebCertificate(
      "fleet volumes",
      [CERTIFICATE_NAME],
      Date.now(),
      CERTIFICATE_MS,
    );
    const listenOn = (port: number) => {
      const options = { port, cert: certPem, key: keyPem };
      try {
        return Deno.listenTls({ ...options, hostname: "::" });
      } catch (error) {
        if (error instanceof Deno.errors.AddrInUse) throw error;
        return Deno.listenTls({ ...options, hostname: "0.0.0.0" });
      }
    };
    let listener: Deno.TlsListener;
    try {
      listener = listenOn(preferred);
    } catch {
      listener = listenOn(0);
    }
    void this.#accept(listener);
    const opening = openInTunnel("tcp", (listener.addr as Deno.NetAddr).port);
    return { listener, certificate: certPem, opening };
  }

  async #accept(listener: Deno.TlsListener): Promise<void> {
    for (;;) {
      let connection: Deno.TlsConn;
      try {
        connection = await listener.accept();
      } catch {
        if (this.#open?.listener !== listener) return;
        continue;
      }
      if (this.#unauthenticated >= MAX_UNAUTHENTICATED) {
        close(connection);
        continue;
      }
      void this.#authenticateAndServe(connection);
    }
  }

  async #authenticateAndServe(connection: Deno.TlsConn): Promise<void> {
    this.#unauthenticated++;
    const timer = setTimeout(() => close(connection), TICKET_MS);
    let serve: ((connection: Duplex) => Promise<void>) | undefined;
    try {
      const ticket = await readExactly(connection, 2 * TICKET_BYTES);
      // The limits for unauthenticated connections also hold for the whole question to a witness.
      if (ticket === WITNESS_TICKET) await this.#witness?.(connection);
      serve = this.#tickets.get(ticket);
      this.#tickets.delete(ticket);
    } catch {
      // The client disconnected before sending a ticket, as a port scanner does.
    } finally {
      clearTimeout(timer);
      this.#unauthenticated--;
    }
    if (!serve) return close(connection);
    await serve(connection).catch((error: unknown) => {
      this.#logger.log("warn", "a volume was not sent", { error: messageOf(error) });
      close(connection);
    });
  }
}

/**
 * Reads `count` bytes as text.
 * @throws FleetError invalid if the connection ends first
 */
export async function readExactly(connection: Duplex, count: number): Promise<string> {
  const bytes = new Uint8Array(count);
  for (let filled = 0; filled < count;) {
    const n = await connection.read(bytes.subarray(filled));
    if (n === null) throw new FleetError("invalid", "no ticket");
    filled += n;
  }
  return new TextDecoder().decode(bytes);
}

/**
 * Connects to another node's {@link TransferListener}.
 * @throws FleetError unavailable, with the port number in the message
 */
export async function connectWithTicket(
  hostname: string,
  { port, ticket, certificate }: Ticket,
): Promise<Duplex> {
  const { promise: timeout, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(new Error("no answer")), CONNECT_MS);
  const dialed = Deno.connect({ hostname, port });
  try {
    const plain = await Promise.race([dialed, timeout]);
    const connection = await Promise.race([
      Deno.startTls(plain, { hostname: CERTIFICATE_NAME, caCerts: [certificate] }),
      timeout,
    ]);
    await writeAll(connection, new TextEncoder().encode(ticket));
    return connection;
  } catch (error) {
    dialed.then(close, () => {});
    throw unreachableError(hostname, port, error);
  } finally {
    clearTimeout(timer);
  }
}

export function unreachableError(address: string, port: number, cause: unknown): FleetError {
  const reason = messageOf(cause);
  return new FleetError(
    "unavailable",
    `no connection to ${address}, TCP port ${port}${
      causeSuffix(reason)
    }; open this port between the nodes`,
  );
}
