/**
 * Carries raft messages between managers. Every manager connects to every other manager, and sends
 * on the connections that it opened. If manager A cannot connect to manager B, A replies over the
 * connection that B opened.
 */
import type { Clock } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { Random } from "../../base/random.ts";
import { rolesOf } from "../../core/pki/route_roles.ts";
import type { Message } from "../../core/raft/message.ts";
import type { RaftId } from "../../core/raft/types.ts";
import { decodeBatch } from "../../core/raft/message_codec.ts";
import type * as link from "../../model/cluster/raft_link.ts";
import type { Peer, RouteTable, RpcDialer, RpcStream } from "../../model/calls/rpc.ts";
import { helloOf, readFormat, readHello } from "./raft_hello.ts";
import { MESSAGES_ROUTE, RaftPeer } from "./raft_peer.ts";
import { RaftSendQueue } from "./raft_send_queue.ts";
import { receiveSnapshot, SNAPSHOT_ROUTE } from "./raft_snapshot_stream.ts";
import { limitedLogger } from "./log_limiter.ts";

/** How long the connection to a removed member stays open, so that the last messages reach it. */
const FAREWELL_MS = 1_000;
/**
 * When a second process connects with the id of a connected member, this node sends a liveness
 * check to the first process. If the first process replies within this time, the second is refused.
 */
const ALIVE_MS = 1_000;
/** Maximum number of concurrent incoming snapshots; each is held in memory until it is complete. */
const MAX_INCOMING_SNAPSHOTS = 2;

export type RaftInbox = link.RaftInbox<Message>;
export type RaftTransport = link.RaftTransport<Message>;

export interface RaftEndpointOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Raft's RPC routes and its transport. The routes exist for the lifetime of the listener. The
 * transport exists only while this node is a manager.
 */
export class RaftEndpoint {
  readonly #options: RaftEndpointOptions;
  #transport: Transport | undefined;

  constructor(options: RaftEndpointOptions) {
    this.#options = options;
  }

  /**
   * Adds raft's routes to the table. Only managers can call them. Removed managers are rejected by
   * the server's `refuse` callback.
   */
  register(table: RouteTable): void {
    table.streamRoute(MESSAGES_ROUTE, rolesOf(MESSAGES_ROUTE), async (stream, context) => {
      const { peer, remoteAddress } = context;
      await this.#open().serveMessages(stream, managerId(peer), remoteAddress);
    });
    table.streamRoute(SNAPSHOT_ROUTE, rolesOf(SNAPSHOT_ROUTE), async (stream, { peer }) => {
      await this.#open().serveSnapshot(stream, managerId(peer));
    });
  }

  /** Closes the previous transport, if any, and opens a new transport. */
  open(
    options: { nodeId: RaftId; run: link.Run; dialer: RpcDialer; inbox: RaftInbox },
  ): RaftTransport {
    this.#transport?.close();
    const transport = new Transport({ ...this.#options, ...options });
    this.#transport = transport;
    return transport;
  }

  #open(): Transport {
    if (!this.#transport || this.#transport.closed) {
      throw new FleetError("unavailable", "this manager does not take part in the consensus yet");
    }
    return this.#transport;
  }
}

function managerId(peer: Peer): RaftId {
  if (peer.role !== "manager") throw new FleetError("forbidden", "managers only");
  return peer.nodeId;
}

interface Incoming {
  readonly stream: RpcStream;
  readonly run: link.Run;
  readonly remoteAddress: string;
  /**
   * Callbacks to run when the member answers a liveness check. A check is sent when another process
   * connects with this member's id, and each such process adds one callback.
   */
  readonly onAlive: Set<() => void>;
  /**
   * Messages to send over the connection that the member opened. Used while this node cannot
   * connect to the member, for example because the member is a new leader whose address is not yet
   * in the local log.
   */
  readonly replies: RaftSendQueue;
}

interface TransportOptions extends RaftEndpointOptions {
  readonly nodeId: RaftId;
  readonly run: link.Run;
  readonly dialer: RpcDialer;
  readonly inbox: RaftInbox;
}

class Transport implements RaftTransport {
  readonly #options: TransportOptions;
  readonly #logger: Logger;
  readonly #peers = new Map<RaftId, RaftPeer>();
  /** Connections to removed members, kept open for their last messages. */
  readonly #leaving = new Map<RaftId, RaftPeer>();
  readonly #incoming = new Map<RaftId, Incoming>();
  /**
   * Connected members. A member can have two connections, one opened by each side. As soon as
   * either connection ends, the member is removed from this set and raft gets a `peerClosed` event.
   * The end of the other connection then causes no second event.
   */
  readonly #alive = new Set<RaftId>();
  readonly #incomingSnapshots = new Map<RaftId, RpcStream>();
  closed = false;

  constructor(options: TransportOptions) {
    this.#options = options;
    this.#logger = limitedLogger(options.logger, options.clock);
  }

  send(messages: readonly Message[]): void {
    if (this.closed) return;
    for (const message of messages) this.#send(message);
    for (const to of new Set(messages.map((message) => message.to))) {
      (this.#peers.get(to) ?? this.#leaving.get(to))?.flush();
      this.#incoming.get(to)?.replies.flush();
    }
  }

  #send(message: Message): void {
    const { to } = message;
    const peer = this.#peers.get(to) ?? this.#leaving.get(to);
    const incoming = this.#incoming.get(to);
    if (message.type === "snapshot" && incoming && peer && !peer.connected) {
      // The member counts as reachable, but a snapshot needs the connection that this node opens.
      this.#logger.faults?.note("manager-behind", `no connection to ${peer.addr}`);
    }
    if (peer && (peer.connected || !incoming || message.type === "snapshot")) {
      return peer.send(message);
    }
    const { inbox } = this.#options;
    if (message.type === "snapshot") return queueMicrotask(() => inbox.snapshotSent(to, false));
    if (!incoming?.replies.push(message)) queueMicrotask(() => inbox.unreachable(to));
  }

  connected(nodeId: RaftId): boolean {
    return this.#incoming.has(nodeId) || (this.#peers.get(nodeId)?.connected ?? false);
  }

  setPeers(peers: readonly { readonly nodeId: RaftId; readonly addr: string }[]): void {
    if (this.closed) return;
    const wanted = new Map(peers.map(({ nodeId, addr }) => [nodeId, addr]));
    wanted.delete(this.#options.nodeId);
    for (const [id, peer] of [...this.#peers]) {
      const addr = wanted.get(id);
      if (addr === peer.addr) continue;
      this.#peers.delete(id);
      if (addr === undefined) this.#bidFarewell(id, peer);
      else peer.stop();
    }
    for (const [id, addr] of wanted) {
      this.#endFarewell(id);
      if (!this.#peers.has(id)) this.#startPeer(id, addr);
    }
  }

  /**
   * Keeps the connection to a removed member open briefly, so that the member gets its last
   * messages. Messages from the member are no longer accepted.
   */
  #bidFarewell(id: RaftId, peer: RaftPeer): void {
    this.#dropIncoming(id);
    this.#endFarewell(id);
    this.#leaving.set(id, peer);
    this.#options.clock.after(FAREWELL_MS, () => {
      if (this.#leaving.get(id) === peer) this.#endFarewell(id);
    });
  }

  #endFarewell(id: RaftId): void {
    this.#leaving.get(id)?.stop();
    this.#leaving.delete(id);
  }

  #startPeer(id: RaftId, addr: string): void {
    const { nodeId: self, run, dialer, clock, random, inbox } = this.#options;
    const peer: RaftPeer = new RaftPeer({
      self,
      hello: helloOf(run),
      id,
      addr,
      dialer,
      clock,
      random,
      logger: this.#logger,
      events: {
        admit: (hello) => inbox.admit(id, readHello(hello), readFormat(hello)),
        refused: (error) => this.closed || inbox.refused(error),
        receive: (bytes) => {
          if (this.#peers.get(id) === peer) this.#receive(id, bytes);
        },
        connected: () => this.#alive.add(id),
        disconnected: () => this.#ended(id),
        unreachable: () => this.closed || inbox.unreachable(id),
        snapshotSent: (ok) => this.closed || inbox.snapshotSent(id, ok),
      },
    });
    this.#peers.set(id, peer);
    void peer.run();
  }

  /** Ends the connection that a removed member opened. Raft is not notified. */
  #dropIncoming(id: RaftId): void {
    this.#alive.delete(id);
    const incoming = this.#incoming.get(id);
    this.#incoming.delete(id);
    incoming?.stream.cancel(`node ${id} is no member of the consensus group`, "forbidden");
  }

  #ended(id: RaftId): void {
    if (this.closed || !this.#alive.delete(id)) return;
    this.#options.inbox.peerClosed(id);
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    for (const peer of [...this.#peers.values(), ...this.#leaving.values()]) peer.stop();
    for (const { stream } of this.#incoming.values()) {
      stream.cancel("the manager has left the consensus group", "unavailable");
    }
    for (const stream of this.#incomingSnapshots.values()) stream.cancel();
  }

  // --- receiving ---

  async serveMessages(stream: RpcStream, id: RaftId, remoteAddress: string): Promise<void> {
    const { inbox, nodeId, run: own } = this.#options;
    const run = readHello(stream.meta);
    await inbox.enquire(id, run);
    if (this.closed) throw new FleetError("unavailable", "the manager has left");
    await this.#refuseSecond(id, run);
    inbox.admit(id, run, readFormat(stream.meta));
    const old = this.#incoming.get(id);
    const replies = new RaftSendQueue(nodeId, id, this.#logger);
    const incoming: Incoming = { stream, run, remoteAddress, replies, onAlive: new Set() };
    this.#incoming.set(id, incoming);
    old?.stream.cancel("replaced by a newer connection");
    try {
      await stream.send(helloOf(own));
      replies.attach(stream);
      this.#alive.add(id);
      this.#peers.get(id)?.retryNow();
      for await (const batch of stream) {
        if (batch instanceof Uint8Array) this.#receive(id, batch);
        else {
          for (const settle of incoming.onAlive) settle();
          incoming.onAlive.clear();
        }
      }
    } catch (error) {
      if (error instanceof FleetError && error.kind === "corrupt" && !this.closed) {
        inbox.refused(error);
      }
      throw error;
    } finally {
      replies.detach();
      if (this.#incoming.get(id) === incoming) {
        this.#incoming.delete(id);
        this.#ended(id);
      }
    }
  }

  /**
   * Refuses a second process with a member's id while the first is still running. If the member has
   * merely restarted, its old connection fails the liveness check, so the new process is accepted.
   * @throws FleetError corrupt
   */
  async #refuseSecond(id: RaftId, run: link.Run): Promise<void> {
    const first = this.#incoming.get(id);
    if (!first || first.run.name === run.name) return;
    const alive = await new Promise<boolean>((resolve) => {
      const cancel = this.#options.clock.after(ALIVE_MS, () => resolve(false));
      const settle = (answer: boolean) => {
        cancel();
        resolve(answer);
      };
      first.onAlive.add(() => settle(true));
      first.stream.signal.addEventListener("abort", () => settle(false), { once: true });
      first.stream.send("alive?").catch(() => settle(false));
    });
    if (!alive || this.#incoming.get(id) !== first) return;
    throw new FleetError(
      "corrupt",
      `two nodes have the id ${id}: another one is running, seen from ${first.remoteAddress}; ` +
        "this one's data directory is a copy; run fleet leave --force on the one that you do not need, and join it again",
    );
  }

  /** @throws FleetError when the batch is malformed or has another node as its sender */
  #receive(id: RaftId, bytes: unknown): void {
    const batch = bytes instanceof Uint8Array ? decodeBatch(bytes) : "raft messages are bytes";
    if (typeof batch === "string") throw new FleetError("invalid", batch);
    this.#checkEnvelope(id, batch.from, batch.to);
    for (const message of batch.messages) {
      if (!this.closed) this.#options.inbox.receive(message);
    }
  }

  #checkEnvelope(id: RaftId, from: RaftId, to: RaftId): void {
    if (from !== id) throw new FleetError("forbidden", `node ${id} sent messages of another node`);
    if (to !== this.#options.nodeId) {
      throw new FleetError("invalid", `messages for ${to} reached ${this.#options.nodeId}`);
    }
  }

  async serveSnapshot(stream: RpcStream, id: RaftId): Promise<void> {
    if (!this.#incoming.has(id)) {
      throw new FleetError("unavailable", `node ${id} has not been let in yet`);
    }
    this.#incomingSnapshots.get(id)?.cancel("replaced by a newer snapshot");
    if (
      !this.#incomingSnapshots.has(id) && this.#incomingSnapshots.size >= MAX_INCOMING_SNAPSHOTS
    ) {
      throw new FleetError("unavailable", "other snapshots are being received");
    }
    this.#incomingSnapshots.set(id, stream);
    try {
      const message = await receiveSnapshot(stream, this.#options.clock);
      this.#checkEnvelope(id, message.from, message.to);
      if (this.closed) throw new FleetError("unavailable", "the manager has left");
      this.#options.inbox.receive(message);
      await stream.send({ ok: true });
    } catch (error) {
      this.#logger.log("warn", `snapshot not received: ${messageOf(error)}`, { node: id });
      throw error;
    } finally {
      if (this.#incomingSnapshots.get(id) === stream) this.#incomingSnapshots.delete(id);
    }
  }
}
