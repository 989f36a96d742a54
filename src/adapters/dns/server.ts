import net from "node:net";
import type { Clock } from "../../base/clock.ts";
import { concatBytes } from "../../base/concat_bytes.ts";
import { messageOf } from "../../base/errors.ts";
import { type Random, randomInt } from "../../base/random.ts";
import { type NameAnswer, NameIndex, type NameTable } from "../../core/network/names/names.ts";
import {
  type DefaultServers,
  type Upstream,
  upstreamsOf,
} from "../../core/network/names/upstreams.ts";
import { NAME_SOCKET_PORT } from "../../model/networks/network.ts";
import { Forwarder, type ForwarderOptions } from "./forwarder.ts";
import { RefusedNames } from "./refused_names.ts";
import {
  count,
  type Counts,
  type DnsStats,
  type ListenFailure,
  newCounts,
  statsOf,
} from "./thread_messages.ts";
import { type Listener, listenUdp, type Reply } from "./udp_listener.ts";
import { decodeQuery, encodeAnswer, encodeError, framed, type Query, type Record } from "./wire.ts";

/**
 * Maximum number of open TCP connections per listening address. Further connections are closed at
 * once.
 */
const MAX_TCP_CONNECTIONS = 256;
/** A TCP connection without traffic for this long is closed (RFC 7766 6.2.3). */
const TCP_IDLE_MS = 10_000;
/**
 * Limit for the concurrent forwarded queries of one container, so that it cannot starve the others.
 */
const MAX_FORWARDED_PER_ASKER = 128;
/** Limit for the concurrent queries on one TCP connection. At the limit, reading pauses. */
const MAX_PIPELINED = 32;

export interface DnsServerOptions {
  readonly clock: Clock;
  /** Generates the ids of forwarded queries, so it must be unpredictable. */
  readonly random: Random;
  readonly resolvers: { current(): DefaultServers };
  readonly namespaces: ForwarderOptions["namespaces"];
  readonly counts?: Counts;
  /** Default {@link NAME_SOCKET_PORT}; tests use other ports. */
  readonly port?: number;
  /** The port of the servers that questions are forwarded to; tests change it. */
  readonly forwardPort?: number;
}

/**
 * The node's name server. It listens on the gateway address of every overlay network on this node,
 * over UDP and TCP. Queries for cluster names are answered from the name table, and the answer
 * depends on which container asks. All other queries are forwarded (`upstreams.ts`).
 */
export class DnsServer {
  readonly refused = new RefusedNames();
  #table: () => NameTable = () => ({ networks: [] });
  /** Rebuilt lazily from the table, at the first query after a change. */
  #index: NameIndex | undefined;
  readonly #listeners = new Map<string, Listener>();
  readonly #forwarder: Forwarder;
  readonly #stopping = new AbortController();
  readonly #waiting = new Map<string, number>();
  readonly #counts: Counts;
  readonly #port: number;

  constructor(readonly options: DnsServerOptions) {
    this.#counts = options.counts ?? newCounts();
    this.#port = options.port ?? NAME_SOCKET_PORT;
    this.#forwarder = new Forwarder({
      clock: options.clock,
      random: options.random,
      namespaces: options.namespaces,
      ...(options.forwardPort === undefined ? {} : { port: options.forwardPort }),
    });
  }

  get stats(): DnsStats {
    return statsOf(this.#counts);
  }

  get addresses(): string[] {
    return [...this.#listeners.keys()].sort();
  }

  /**
   * Sets the function that builds the name table. The next query calls the function, so several
   * changes between two queries cause only one rebuild.
   */
  setTable(table: () => NameTable): void {
    this.#table = table;
    this.#index = undefined;
  }

  /**
   * Makes the server listen on exactly these addresses. Returns the addresses that failed, which
   * the next call retries. Calls must not overlap.
   *
   * An address that already has a listener keeps that listener. So if a bridge was recreated with
   * the same address, first call this method without the address to close the stale listener.
   */
  async listenOn(addresses: readonly string[]): Promise<ListenFailure[]> {
    for (const [address, listener] of this.#listeners) {
      if (addresses.includes(address)) continue;
      this.#listeners.delete(address);
      await listener.close();
    }
    const failures: ListenFailure[] = [];
    for (const address of addresses) {
      if (this.#listeners.has(address) || this.#stopping.signal.aborted) continue;
      try {
        this.#listeners.set(address, await this.#listen(address));
      } catch (error) {
        failures.push({ address, reason: reasonOf(error, address, this.#port) });
      }
    }
    return failures;
  }

  async close(): Promise<void> {
    this.#stopping.abort();
    await this.listenOn([]);
  }

  async #listen(address: string): Promise<Listener> {
    const port = this.#port;
    const udp = await listenUdp(
      address,
      port,
      (question, asker) => this.#reply("udp", question, asker),
    );
    try {
      const tcp = await this.#listenTcp(address, port);
      return {
        close: async () => {
          await Promise.all([udp.close(), tcp.close()]);
        },
      };
    } catch (error) {
      await udp.close();
      throw error;
    }
  }

  #listenTcp(address: string, port: number): Promise<Listener> {
    const connections = new Set<net.Socket>();
    const server = net.createServer((socket) => {
      connections.add(socket);
      socket.on("close", () => connections.delete(socket));
      socket.on("error", () => socket.destroy());
      socket.setTimeout(TCP_IDLE_MS, () => socket.destroy());
      this.#serveConnection(socket);
    });
    server.maxConnections = MAX_TCP_CONNECTIONS;
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen({ host: address, port }, () => {
        server.off("error", reject);
        server.on("error", () => {});
        resolve({
          close: () =>
            new Promise((done) => {
              server.close(() => done());
              for (const socket of connections) socket.destroy();
            }),
        });
      });
    });
  }

  #serveConnection(socket: net.Socket): void {
    const from = (socket.remoteAddress ?? "").replace(/^::ffff:/, "");
    let pending: Uint8Array = new Uint8Array();
    let underWay = 0;
    const takeAll = () => {
      while (underWay < MAX_PIPELINED && pending.length >= 2) {
        const length = (pending[0]! << 8) | pending[1]!;
        if (pending.length < length + 2) break;
        const message = pending.slice(2, length + 2);
        pending = pending.subarray(length + 2);
        underWay++;
        Promise.try(() => this.#reply("tcp", message, from)).then((answer) => {
          if (answer) socket.write(framed(answer));
          else socket.destroy();
        }).catch(() => socket.destroy()).finally(() => {
          underWay--;
          takeAll();
          if (underWay < MAX_PIPELINED) socket.resume();
        });
      }
      if (underWay >= MAX_PIPELINED) socket.pause();
    };
    socket.on("data", (chunk: Uint8Array) => {
      pending = concatBytes([pending, chunk]);
      takeAll();
    });
  }

  /** Answers a query synchronously, unless it must be forwarded. Only then returns a promise. */
  #reply(transport: "udp" | "tcp", message: Uint8Array, asker: string): Reply {
    count(this.#counts, "queries");
    const decoded = decodeQuery(message);
    if (decoded.kind !== "query") {
      count(this.#counts, "malformed");
      return decoded.kind === "drop" ? undefined : encodeError(message, decoded.rcode);
    }
    const { query } = decoded;
    const index = this.#index ??= new NameIndex(this.#table());
    const found = index.answer(asker, query);
    if (found.kind === "forward") {
      const isGateway = (address: string): boolean => this.#listeners.has(address);
      const servers = upstreamsOf(found, this.options.resolvers.current(), isGateway);
      if (servers.length > 0) {
        return this.#forward(servers, transport, message, query, asker);
      }
      // With no upstream servers, an unknown name gets NXDOMAIN.
      count(this.#counts, "answered");
      return encodeAnswer(query, "NXDOMAIN", [], 0);
    }
    const isRefused = found.kind === "absent" && query.type !== "PTR";
    const service = isRefused ? index.confinedService(asker) : undefined;
    if (service) this.refused.add(service, query.name);
    count(this.#counts, "answered");
    const limit = transport === "udp" ? query.udpSize : Infinity;
    return encodeFound(query, found, limit, this.options.random);
  }

  async #forward(
    servers: readonly Upstream[],
    transport: "udp" | "tcp",
    message: Uint8Array,
    query: Query,
    asker: string,
  ): Promise<Uint8Array> {
    const waiting = this.#waiting.get(asker) ?? 0;
    if (waiting < MAX_FORWARDED_PER_ASKER) {
      this.#waiting.set(asker, waiting + 1);
      try {
        const { signal } = this.#stopping;
        const answer = await this.#forwarder.ask(asker, servers, transport, message, signal);
        if (answer) {
          count(this.#counts, "forwarded");
          return answer;
        }
      } finally {
        const left = (this.#waiting.get(asker) ?? 1) - 1;
        if (left > 0) this.#waiting.set(asker, left);
        else this.#waiting.delete(asker);
      }
    }
    count(this.#counts, "failed");
    return encodeAnswer(query, "SERVFAIL", [], 0);
  }
}

function encodeFound(
  query: Query,
  found: Exclude<NameAnswer, { kind: "forward" }>,
  limit: number,
  random: Random,
): Uint8Array {
  switch (found.kind) {
    case "addresses": {
      // Many clients only use the first address, so a random order spreads the load.
      const records = found.addresses.map(addressRecord);
      for (let i = records.length - 1; i > 0; i--) {
        const other = randomInt(random, i + 1);
        [records[i], records[other]] = [records[other]!, records[i]!];
      }
      return encodeAnswer(query, "NOERROR", records, found.ttl, limit);
    }
    case "names": {
      const records = found.names.map((data) => ({ type: "PTR", data }) as const);
      return encodeAnswer(query, "NOERROR", records, found.ttl, limit);
    }
    case "empty":
      return encodeAnswer(query, "NOERROR", [], 0, limit);
    case "absent":
      return encodeAnswer(query, "NXDOMAIN", [], 0, limit);
  }
}

function addressRecord(data: string): Record {
  return { type: data.includes(":") ? "AAAA" : "A", data };
}

function reasonOf(error: unknown, address: string, port: number): string {
  const text = messageOf(error);
  if (/EADDRINUSE|in use/i.test(text)) {
    return `another program listens on port ${port} of every address; bind it to its own addresses so that ${address} is free for the names of containers`;
  }
  if (/EADDRNOTAVAIL|not available|assign requested/i.test(text)) {
    return `the address ${address} is not on this machine`;
  }
  return text;
}
