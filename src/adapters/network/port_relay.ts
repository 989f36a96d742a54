import { unmapped } from "../../base/addresses.ts";
import { close, pump, writeAll } from "../../base/duplex.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { proxyHeader } from "../../core/network/relay/proxy_header.ts";
import { relayedKey, type RelayedPort } from "../../core/network/relay/relayed_ports.ts";

/**
 * Maximum number of relayed connections. Each uses one socket to the client and one to the task.
 * Further clients are disconnected at once.
 */
const MAX_CONNECTIONS = 8_192;
/** How long a task may take to accept a connection before the next task is tried. */
const CONNECT_TIMEOUT_MS = 3_000;
/** Maximum number of tasks to try for one client. */
const MAX_TRIES = 3;

export interface PortRelayOptions {
  readonly logger: Logger;
  /** The address to listen on; by default all IPv6 and IPv4 addresses of the machine. */
  readonly hostname?: string;
}

interface Listening {
  port: RelayedPort;
  next: number;
  readonly listener: Deno.TcpListener;
}

/** Relays TCP connections from published ports to tasks. */
export class PortRelay {
  readonly #options: PortRelayOptions;
  readonly #listening = new Map<string, Listening>();
  readonly #connections = new Set<Deno.TcpConn>();
  readonly #loops = new Set<Promise<void>>();
  #full = false;

  constructor(options: PortRelayOptions) {
    this.#options = options;
  }

  /**
   * Listens on `ports` and no others; existing connections stay open. Returns a map from `tcp/port`
   * to an error message, for each port that cannot be served.
   */
  serve(ports: readonly RelayedPort[]): ReadonlyMap<string, string> {
    const problems = new Map<string, string>();
    const { hostname: all = "::" } = this.#options;
    const wanted = new Map(
      ports.flatMap((port) =>
        (port.addresses ?? [all]).map((
          hostname,
        ) => [`${hostname} ${port.published}` as string, { hostname, port }])
      ),
    );
    for (const [key, { listener }] of this.#listening) {
      if (wanted.has(key)) continue;
      this.#listening.delete(key);
      listener.close();
    }
    for (const [key, { hostname, port }] of wanted) {
      const known = this.#listening.get(key);
      if (known) known.port = port;
      else {
        try {
          this.#listen(key, hostname, port);
        } catch (error) {
          // Another node has this address.
          if (port.addresses && error instanceof Deno.errors.AddrNotAvailable) continue;
          problems.set(relayedKey(port), messageOf(error));
        }
      }
    }
    return problems;
  }

  listensAt(port: number): boolean {
    return this.#listening.values().some((one) => one.port.published === port);
  }

  /** Closes all ports and connections. */
  async close(): Promise<void> {
    this.serve([]);
    for (const connection of this.#connections) close(connection);
    await Promise.all(this.#loops);
  }

  #listen(key: string, hostname: string, port: RelayedPort): void {
    const open = (at: string) => Deno.listen({ hostname: at, port: port.published });
    let listener: Deno.TcpListener;
    try {
      listener = open(hostname);
    } catch (error) {
      // The kernel probably has no IPv6 support, so listen on the IPv4 addresses only.
      if (hostname !== "::" || error instanceof Deno.errors.AddrInUse) throw error;
      listener = open("0.0.0.0");
    }
    const listening: Listening = { port, next: 0, listener };
    this.#listening.set(key, listening);
    this.#go(this.#accept(key, listening));
  }

  #go(work: Promise<void>): void {
    const loop: Promise<void> = work.finally(() => this.#loops.delete(loop));
    this.#loops.add(loop);
  }

  async #accept(key: string, listening: Listening): Promise<void> {
    for (;;) {
      let client: Deno.TcpConn;
      try {
        client = await listening.listener.accept();
      } catch (error) {
        if (this.#listening.get(key) !== listening) return;
        // The client has already disconnected, or file descriptors have temporarily run out.
        this.#options.logger.log("debug", "a connection was not accepted", {
          port: listening.port.published,
          error: messageOf(error),
        });
        await new Promise((resolve) => setTimeout(resolve, 10));
        continue;
      }
      if (!this.#hasRoom()) close(client);
      else this.#go(this.#relay(client, listening));
    }
  }

  #hasRoom(): boolean {
    const full = this.#connections.size >= 2 * MAX_CONNECTIONS;
    if (full && !this.#full) {
      this.#options.logger.faults?.note("ports-full");
      this.#options.logger.log("warn", "connections to published ports are refused", {
        relayed: MAX_CONNECTIONS,
      });
    }
    this.#full = full;
    return !full;
  }

  async #relay(client: Deno.TcpConn, listening: Listening): Promise<void> {
    const { port } = listening;
    const from = client.remoteAddr as Deno.NetAddr;
    this.#connections.add(client);
    let task: Deno.TcpConn | undefined;
    try {
      if (!port.ipv4 && isIpv4(from.hostname)) return;
      task = await connect(port, listening.next++);
      this.#connections.add(task);
      for (const connection of [client, task]) {
        connection.setNoDelay(true);
        connection.setKeepAlive(true);
      }
      if (port.header) await writeAll(task, proxyHeader(from, client.localAddr as Deno.NetAddr));
      await Promise.all([pump(client, task), pump(task, client)]);
    } catch (error) {
      this.#options.logger.log("debug", "a relayed connection has ended early", {
        port: port.published,
        error: messageOf(error),
      });
    } finally {
      for (const connection of [client, task]) {
        if (!connection) continue;
        this.#connections.delete(connection);
        close(connection);
      }
    }
  }
}

const isIpv4 = (hostname: string) => !unmapped(hostname).includes(":");

/**
 * Connects to one task, chosen round-robin. If it does not answer, tries the next, up to
 * {@link MAX_TRIES} tasks.
 */
async function connect({ reals, target }: RelayedPort, turn: number): Promise<Deno.TcpConn> {
  let failure: unknown;
  for (let i = 0; i < Math.min(MAX_TRIES, reals.length); i++) {
    const hostname = reals[(turn + i) % reals.length]!;
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), CONNECT_TIMEOUT_MS);
    try {
      return await Deno.connect({ hostname, port: target, signal: late.signal });
    } catch (error) {
      failure = error;
    } finally {
      clearTimeout(timer);
    }
  }
  throw failure;
}
