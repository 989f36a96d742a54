/** This node's outgoing connection to one member. */
import { type Clock, sleep } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { Random } from "../../base/random.ts";
import type { InstallSnapshot, Message } from "../../core/raft/message.ts";
import type { RaftId } from "../../core/raft/types.ts";
import type { RpcCaller, RpcDialer, RpcStream } from "../../model/calls/rpc.ts";
import { RaftSendQueue } from "./raft_send_queue.ts";
import { sendSnapshot } from "./raft_snapshot_stream.ts";

export const MESSAGES_ROUTE = "raft.messages";
const DIAL_TIMEOUT_MS = 2_000;
const FIRST_RETRY_MS = 50;
/**
 * The longest wait between connection attempts. The wait ends early when the member comes back and
 * connects to this node.
 */
const MAX_RETRY_MS = 2_000;
/** The retry backoff is reset after a connection that lasted this long. */
const STABLE_MS = 5_000;

export interface RaftPeerOptions {
  readonly self: RaftId;
  readonly id: RaftId;
  readonly addr: string;
  /** The first message on every connection. */
  readonly hello: unknown;
  readonly dialer: RpcDialer;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly events: RaftPeerEvents;
}

export interface RaftPeerEvents {
  /**
   * Called with the member's hello, its first message on the connection.
   * @throws FleetError if this node must refuse messages from the member
   */
  admit(hello: unknown): void;
  /**
   * Called when the member refuses this node. There are two causes: this node runs on an outdated
   * copy of its data, or another process with the same node id runs on a copy of this node's data.
   */
  refused(error: FleetError): void;
  /**
   * Called with the raft messages that arrive on the connection that this node opened.
   * @throws FleetError if the messages must be refused
   */
  receive(bytes: unknown): void;
  connected(): void;
  /** Only called after `connected`. */
  disconnected(): void;
  /**
   * Messages were dropped, or the connection failed or ended. Never called during
   * {@link RaftPeer.send}.
   */
  unreachable(): void;
  /** Called once per snapshot, but never during {@link RaftPeer.send}. */
  snapshotSent(ok: boolean): void;
}

export class RaftPeer {
  readonly addr: string;
  readonly #options: RaftPeerOptions;
  readonly #queue: RaftSendQueue;
  readonly #controller = new AbortController();
  #caller: RpcCaller | undefined;
  #state: "dialling" | "connected" | "waiting" | "stopped" = "dialling";
  #snapshot: InstallSnapshot | undefined;
  #unreachableReported = false;
  /** Both sides have exchanged and accepted their hellos. */
  #admitted = false;
  /**
   * True once this node has refused the member's hello. Refusing it fails the stream with an error.
   * Without this flag, that error would be taken to mean that the member had refused this node.
   */
  #refusing = false;
  #endWait: (() => void) | undefined;

  constructor(options: RaftPeerOptions) {
    this.#options = options;
    this.addr = options.addr;
    this.#queue = new RaftSendQueue(options.self, options.id, options.logger);
  }

  get connected(): boolean {
    return this.#state === "connected";
  }

  /**
   * Queues the message until {@link flush}. A snapshot needs no `flush`, because it has a stream of
   * its own. A message that cannot be sent is dropped, and the loss is reported.
   */
  send(message: Message): void {
    const lost = this.#state === "waiting" || this.#state === "stopped";
    if (message.type === "snapshot") {
      if (lost || this.#snapshot) {
        return queueMicrotask(() => this.#options.events.snapshotSent(false));
      }
      this.#snapshot = message;
      if (this.#caller && this.#admitted) this.#startSnapshot(this.#caller, message);
    } else if (lost || !this.#queue.push(message)) this.#reportUnreachable();
  }

  flush(): void {
    this.#queue.flush();
  }

  #reportUnreachable(): void {
    if (this.#unreachableReported) return;
    this.#unreachableReported = true;
    queueMicrotask(() => {
      this.#unreachableReported = false;
      if (this.#state !== "stopped") this.#options.events.unreachable();
    });
  }

  /** Ends the wait before the next attempt to connect, because the member is reachable again. */
  retryNow(): void {
    this.#endWait?.();
  }

  stop(): void {
    this.#state = "stopped";
    this.#controller.abort(new DOMException("the member is no peer any more", "AbortError"));
    this.#queue.detach();
    if (this.#snapshot && !this.#admitted) {
      queueMicrotask(() => this.#options.events.snapshotSent(false));
    }
  }

  /** Keeps connecting until {@link stop}. Never rejects. */
  async run(): Promise<void> {
    const { clock, logger, id, addr } = this.#options;
    const { signal } = this.#controller;
    let failures = 0;
    let reported = "";
    while (!signal.aborted) {
      const startedAt = clock.monotonic();
      this.#state = "dialling";
      try {
        await this.#session(signal, () => reported = "");
        logger.log("debug", "raft connection ended", { node: id, address: addr });
      } catch (error) {
        if (signal.aborted) return;
        // During an outage, warn only when the reason for the failure changes. Repeats are logged
        // at debug level.
        const reason = messageOf(error);
        logger.log(reason === reported ? "debug" : "warn", `raft connection: ${reason}`, {
          node: id,
          address: addr,
        });
        reported = reason;
      }
      if (signal.aborted) return;
      failures = clock.monotonic() - startedAt >= STABLE_MS ? 0 : failures + 1;
      await this.#wait(failures, signal);
    }
  }

  async #session(signal: AbortSignal, onAdmitted: () => void): Promise<void> {
    const { dialer, addr, id, hello, events } = this.#options;
    let caller: RpcCaller | undefined;
    try {
      caller = await dialer.connect(addr, {
        signal,
        timeoutMs: DIAL_TIMEOUT_MS,
        expectNodeId: id,
      });
      const stream = caller.open(MESSAGES_ROUTE, hello, { signal });
      this.#state = "connected";
      this.#caller = caller;
      this.#queue.attach(stream);
      events.connected();
      for await (const said of stream) {
        if (!this.#admitted) {
          this.#admit(said, stream);
          this.#admitted = true;
          onAdmitted();
          if (this.#snapshot) this.#startSnapshot(caller, this.#snapshot);
        } else if (said instanceof Uint8Array) events.receive(said);
        // Any other message is a liveness check. The member sends this check when a second process
        // connects to it with this node's id.
        else await stream.send("yes");
      }
    } catch (error) {
      if (error instanceof FleetError && error.kind === "corrupt" && !this.#refusing) {
        events.refused(error);
      }
      throw error;
    } finally {
      this.#refusing = false;
      const wasConnected = this.#caller !== undefined;
      const wasAdmitted = this.#admitted;
      this.#admitted = false;
      this.#caller = undefined;
      this.#queue.detach();
      caller?.close();
      if (!signal.aborted) this.#lose(wasConnected, wasAdmitted);
    }
  }

  /** Checks the member's hello. If the hello is refused, sends the reason to the member. */
  #admit(hello: unknown, stream: RpcStream): void {
    try {
      this.#options.events.admit(hello);
    } catch (error) {
      this.#refusing = true;
      if (error instanceof FleetError) stream.cancel(error.message, error.kind);
      throw error;
    }
  }

  #lose(wasConnected: boolean, wasAdmitted: boolean): void {
    this.#state = "waiting";
    const { events } = this.#options;
    // If a snapshot is still waiting to be sent, report it as failed. A transfer in progress fails
    // with the connection, and `#startSnapshot` reports that failure.
    if (!wasAdmitted && this.#snapshot) {
      this.#snapshot = undefined;
      events.snapshotSent(false);
    }
    events.unreachable();
    if (wasConnected) events.disconnected();
  }

  #startSnapshot(caller: RpcCaller, message: InstallSnapshot): void {
    const { clock, logger, id, events } = this.#options;
    const { index } = message.snapshot.meta;
    const bytes = message.snapshot.data.length;
    const startedAt = clock.monotonic();
    sendSnapshot(caller, message, clock).then(() => {
      logger.log("info", "snapshot sent", { node: id, index, bytes });
      return true;
    }, (error: unknown) => {
      logger.log("warn", `snapshot not sent: ${messageOf(error)}`, { node: id, index, bytes });
      const reason = `${this.addr}: ${messageOf(error)}`;
      logger.faults?.note("manager-behind", reason, clock.monotonic() - startedAt);
      return false;
    }).then((ok) => {
      this.#snapshot = undefined;
      events.snapshotSent(ok);
    });
  }

  async #wait(failures: number, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#options;
    const cap = Math.min(MAX_RETRY_MS, FIRST_RETRY_MS * 2 ** Math.min(failures, 10));
    const woken = new AbortController();
    this.#endWait = () => woken.abort();
    try {
      await sleep(clock, cap * (0.5 + random.float() / 2), AbortSignal.any([signal, woken.signal]));
    } catch {
      /* stopped, or woken early */
    } finally {
      this.#endWait = undefined;
    }
  }
}
