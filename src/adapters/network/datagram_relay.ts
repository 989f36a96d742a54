import type { Clock } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { type DatagramFlow, DatagramFlows } from "../../core/network/relay/datagram_flows.ts";
import { relayedKey, type RelayedPort } from "../../core/network/relay/relayed_ports.ts";
import { localIpv6 } from "./local_addresses.ts";
import { ReceiveBuffers } from "./receive_buffers.ts";

/** Maximum number of listening sockets. Each combination of address and port needs one. */
const MAX_SOCKETS = 4_096;
/**
 * Maximum number of concurrent flows. A flow is one client's traffic, and has its own socket to a
 * task. At the limit, a new flow replaces the least recently used flow.
 */
const MAX_FLOWS = 4_096;
/** Maximum length of a socket's send queue; further datagrams are dropped. */
const MAX_SENDING = 64;

export interface DatagramRelayOptions {
  readonly clock: Pick<Clock, "monotonic">;
  readonly logger: Logger;
  /** Addresses to listen at; by default the IPv6 addresses that the machine has at the moment. */
  readonly addresses?: () => readonly string[];
  /** Limit for the number of flows; tests set a lower one. */
  readonly maxFlows?: number;
}

/** A socket, and the number of datagrams in its send queue. */
interface Socket {
  readonly conn: Deno.DatagramConn;
  sending: number;
}

/** A socket that receives from clients. */
interface Local extends Socket {
  readonly key: string;
  readonly published: number;
}

/** A socket that passes one client's datagrams on to its task. */
interface Upstream extends Socket {
  readonly local: Local;
}

/**
 * Relays UDP from published ports over IPv6 to tasks over IPv4. Each client's datagrams go to one
 * task, and the task's answers go back to the client. The relay binds one socket per local address,
 * because clients accept replies only from the address they sent to. With a wildcard socket, the
 * kernel would choose the source address.
 */
export class DatagramRelay {
  readonly #options: DatagramRelayOptions;
  readonly #locals = new Map<string, Local>();
  readonly #flows: DatagramFlows;
  readonly #upstreams = new Map<DatagramFlow, Upstream>();
  readonly #buffers = new ReceiveBuffers();
  readonly #work = new Set<Promise<void>>();

  constructor(options: DatagramRelayOptions) {
    this.#options = options;
    this.#flows = new DatagramFlows(options.maxFlows ?? MAX_FLOWS);
  }

  /**
   * Listens at exactly these ports, on the machine's current addresses. Existing flows continue
   * while their task exists. Call this regularly, to pick up address changes and to expire idle
   * flows. Returns an error message for each port that cannot be served, keyed by `udp/port`.
   */
  serve(ports: readonly RelayedPort[]): ReadonlyMap<string, string> {
    const problems = new Map<string, string>();
    const { addresses = () => localIpv6(Deno.networkInterfaces()) } = this.#options;
    const at = ports.length > 0 ? addresses() : [];
    const wanted = new Map<string, { readonly hostname: string; readonly port: RelayedPort }>();
    for (const port of ports) {
      for (const hostname of port.addresses ?? at) {
        wanted.set(keyOf(hostname, port.published), { hostname, port });
      }
    }
    for (const [key, local] of this.#locals) if (!wanted.has(key)) this.#close(local);
    for (const flow of this.#flows.serve(ports, this.#options.clock.monotonic())) {
      this.#end(flow);
    }
    for (const [key, { hostname, port }] of wanted) {
      if (this.#locals.has(key)) continue;
      const problem = this.#listen(key, hostname, port.published);
      if (problem !== undefined) problems.set(relayedKey(port), problem);
    }
    return problems;
  }

  /** Closes all sockets and flows. */
  async close(): Promise<void> {
    this.serve([]);
    await Promise.all(this.#work);
  }

  /**
   * Listens on an address, and returns an error message if that fails. Returns undefined on
   * success, and also when the address is not ready yet or has been removed.
   */
  #listen(key: string, hostname: string, port: number): string | undefined {
    if (this.#locals.size >= MAX_SOCKETS) {
      return `${hostname}: the agent already listens at ${MAX_SOCKETS} addresses and ports`;
    }
    let conn: Deno.DatagramConn;
    try {
      conn = Deno.listenDatagram({ transport: "udp", hostname, port });
    } catch (error) {
      return isAway(error) ? undefined : `${hostname}: ${messageOf(error)}`;
    }
    const local: Local = { key, published: port, conn, sending: 0 };
    this.#locals.set(key, local);
    this.#go(this.#receive(local, (datagram, from) => this.#passOn(local, datagram, from)));
    return;
  }

  #passOn(local: Local, datagram: Uint8Array, client: Deno.NetAddr): void {
    // Drop a datagram that seems to come from one of the relay's own ports: its source address is
    // forged. Relaying it could make two tasks reply to each other in an endless loop.
    if (this.#locals.has(keyOf(client.hostname, client.port))) return;
    const now = this.#options.clock.monotonic();
    const key = `${client.hostname} ${client.port} ${local.key}`;
    const flow = this.#flows.find(key, now) ?? this.#begin(key, local, client, now);
    const upstream = flow && this.#upstreams.get(flow);
    if (!upstream) return;
    this.#send(upstream, datagram, { transport: "udp", hostname: flow.task, port: flow.target });
  }

  #begin(key: string, local: Local, client: Deno.NetAddr, now: number): DatagramFlow | undefined {
    const begun = this.#flows.begin(key, local.published, now);
    if (!begun) return;
    const { flow, ended } = begun;
    if (ended) this.#end(ended);
    let conn: Deno.DatagramConn;
    try {
      conn = Deno.listenDatagram({ transport: "udp", hostname: "0.0.0.0", port: 0 });
    } catch (error) {
      // The process has run out of file descriptors, which is a temporary condition.
      this.#options.logger.log("debug", "a client's datagrams were not passed on", {
        port: local.published,
        error: messageOf(error),
      });
      this.#flows.end(flow);
      return;
    }
    const upstream: Upstream = { local, conn, sending: 0 };
    this.#upstreams.set(flow, upstream);
    const receiving = this.#receive(upstream, (datagram, { hostname, port }) => {
      // Anyone can send to this socket, but only the task's answers may reach the client.
      if (hostname !== flow.task || port !== flow.target) return;
      this.#flows.answered(flow, this.#options.clock.monotonic());
      this.#send(local, datagram, client);
    });
    this.#go(receiving.finally(() => this.#end(flow)));
    return flow;
  }

  /**
   * Receives until the socket closes or fails. If a listening socket fails, the next `serve` opens
   * a new one. If a socket to a task fails, the client's next datagram begins a new flow.
   */
  async #receive(
    socket: Local | Upstream,
    take: (datagram: Uint8Array, from: Deno.NetAddr) => void,
  ): Promise<void> {
    const buffer = this.#buffers.take();
    try {
      for (;;) {
        const [datagram, from] = await socket.conn.receive(buffer);
        take(datagram, from as Deno.NetAddr);
      }
    } catch (error) {
      if ("key" in socket && this.#locals.get(socket.key) === socket) {
        this.#options.logger.log("debug", "a listening socket failed; it will be opened again", {
          address: socket.key,
          error: messageOf(error),
        });
        this.#close(socket);
      }
    } finally {
      this.#buffers.give(buffer);
    }
  }

  /**
   * Sends a datagram, or drops it if it cannot be sent. Dropping is acceptable because UDP clients
   * expect packet loss and retry.
   */
  #send(socket: Socket, datagram: Uint8Array, to: Deno.NetAddr): void {
    if (socket.sending >= MAX_SENDING) return;
    socket.sending++;
    // Send a copy, because the next datagram is received into the same buffer.
    this.#go(
      socket.conn.send(datagram.slice(), to).then(() => {}, () => {})
        .finally(() => void socket.sending--),
    );
  }

  #close(local: Local): void {
    this.#locals.delete(local.key);
    for (const [flow, upstream] of this.#upstreams) if (upstream.local === local) this.#end(flow);
    local.conn.close();
  }

  #end(flow: DatagramFlow): void {
    this.#flows.end(flow);
    this.#upstreams.get(flow)?.conn.close();
    this.#upstreams.delete(flow);
  }

  #go(work: Promise<void>): void {
    const going: Promise<void> = work.finally(() => this.#work.delete(going));
    this.#work.add(going);
  }
}

const keyOf = (hostname: string, port: number) => `${hostname} ${port}`;

/**
 * Whether the address cannot be used at the moment: duplicate address detection is still running,
 * or the address or its interface has just been removed.
 */
const isAway = (error: unknown) =>
  error instanceof Deno.errors.AddrNotAvailable || /\(os error 19\)/.test(messageOf(error));
