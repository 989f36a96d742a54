/**
 * One stream of a connection: ordered messages in both directions, with a flow-control window for
 * each direction.
 */
import { type ErrorKind, FleetError, withCause } from "../../base/errors.ts";
import { parseJson } from "../../base/parse_json.ts";
import type { Peer, RpcStream } from "../../model/calls/rpc.ts";
import { FRAGMENT_BYTES, FrameKind } from "./frame.ts";
import { GrowBuffer } from "./grow_buffer.ts";
import {
  type ConnectionLimits,
  FRAME_COST_BYTES,
  INITIAL_WINDOW_BYTES,
  MAX_PENDING_SENDS,
  MIN_FRAGMENT_BYTES,
} from "./limits.ts";

/** The functions of the connection that its streams use. */
export interface StreamHost {
  readonly peer: Peer;
  readonly limits: ConnectionLimits;
  /** False while too much data waits to be sent. */
  readonly writable: boolean;
  /** Arranges a single call of `stream.resume()` for when the socket can accept more data. */
  waitWritable(stream: MuxStream): void;
  write(kind: FrameKind, streamId: number, payload: Uint8Array): void;
  writeWindow(streamId: number, grant: number): void;
  writeError(streamId: number, error: FleetError): void;
  /** Writes the frames queued in this event loop turn to the socket now. */
  flush(): void;
  /**
   * Adds `delta` to the connection's count of unread bytes. Returns false if the count would exceed
   * the connection's limit.
   */
  buffer(delta: number): boolean;
  /** Called when both directions of the stream have ended. */
  finished(stream: MuxStream): void;
}

interface Outgoing {
  readonly kind: "bytes" | "json" | "end";
  readonly bytes: Uint8Array;
  offset: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

interface Incoming {
  readonly json: boolean;
  readonly bytes: Uint8Array;
  readonly cost: number;
}

interface Waiter {
  readonly resolve: (result: IteratorResult<unknown, undefined>) => void;
  readonly reject: (error: unknown) => void;
}

const EMPTY = new Uint8Array(0);
const DONE: IteratorResult<unknown, undefined> = { done: true, value: undefined };
const FINISHED = "the other side has finished the stream";
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true });

export class MuxStream implements RpcStream {
  readonly #host: StreamHost;
  readonly #outgoing: Outgoing[] = [];
  readonly #incoming: Incoming[] = [];
  readonly #partial = new GrowBuffer(1024);
  #partialJson = false;
  #partialOpen = false;
  #partialCost = 0;
  #queuedCost = 0;
  /** Bytes that this side can still send. */
  #credit = INITIAL_WINDOW_BYTES;
  /** Bytes that the peer can still send. */
  #granted = INITIAL_WINDOW_BYTES;
  #window = INITIAL_WINDOW_BYTES;
  #waiter: Waiter | undefined;
  #localEnded = false;
  #remoteEnded = false;
  #closedByPeer = false;
  /**
   * True once the reader is gone. Incoming data is then dropped, and its window credit is returned
   * to the peer.
   */
  #discarding = false;
  /** Called once when both directions have ended. */
  onOver: (() => void) | undefined;
  #failure: FleetError | undefined;
  #controller: AbortController | undefined;

  /** @param served whether the peer opened the stream */
  constructor(
    host: StreamHost,
    readonly id: number,
    readonly meta: unknown,
    readonly served: boolean,
  ) {
    this.#host = host;
  }

  get peer(): Peer {
    return this.#host.peer;
  }

  get signal(): AbortSignal {
    if (!this.#controller) {
      this.#controller = new AbortController();
      if (this.#failure) this.#controller.abort(this.#failure);
    }
    return this.#controller.signal;
  }

  get over(): boolean {
    return this.#failure !== undefined ||
      (this.#localEnded && this.#remoteEnded && this.#outgoing.length === 0);
  }

  get failure(): FleetError | undefined {
    return this.#failure;
  }

  // --- sending ---

  send(message: unknown): Promise<void> {
    if (message instanceof Uint8Array) return this.#enqueue("bytes", message);
    let text: string | undefined;
    try {
      text = JSON.stringify(message);
    } catch (error) {
      return Promise.reject(new FleetError("invalid", withCause("cannot send", error)));
    }
    return this.#enqueue("json", encoder.encode(text ?? "null"));
  }

  flush(): boolean {
    this.#host.flush();
    return this.#outgoing.length === 0;
  }

  end(): Promise<void> {
    return this.#localEnded || this.#failure ? Promise.resolve() : this.#enqueue("end", EMPTY);
  }

  #enqueue(kind: Outgoing["kind"], bytes: Uint8Array): Promise<void> {
    const refusal = this.#refusal(bytes.length);
    if (refusal) return Promise.reject(refusal);
    if (kind === "end") this.#localEnded = true;
    return new Promise((resolve, reject) => {
      this.#outgoing.push({ kind, bytes, offset: 0, resolve, reject });
      if (this.#outgoing.length === 1) this.resume();
    });
  }

  #refusal(length: number): FleetError | undefined {
    if (this.#failure) return this.#failure;
    if (this.#closedByPeer) return new FleetError("canceled", FINISHED);
    if (this.#localEnded) return new FleetError("canceled", "this side of the stream has ended");
    const max = this.#host.limits.maxSentBytes ?? this.#host.limits.maxMessageBytes;
    if (length > max) {
      return new FleetError(
        "invalid",
        `message of ${length} bytes, at most ${max} can be sent`,
      );
    }
    if (this.#outgoing.length >= MAX_PENDING_SENDS) {
      return new FleetError(
        "unavailable",
        `${MAX_PENDING_SENDS} messages wait to be sent on one stream`,
      );
    }
    return undefined;
  }

  /** Sends as much as the flow-control window and the socket allow. */
  resume(): void {
    for (let item = this.#outgoing[0]; item; item = this.#outgoing[0]) {
      if (this.#failure) return;
      if (!this.#host.writable) return this.#host.waitWritable(this);
      if (item.kind === "end") {
        const both = this.#discarding && !this.#remoteEnded;
        this.#host.write(both ? FrameKind.Close : FrameKind.End, this.id, EMPTY);
        if (both) this.#remoteEnded = true;
      } else if (!this.#sendPiece(item)) return;
      if (item.offset < item.bytes.length) continue;
      this.#outgoing.shift();
      item.resolve();
    }
    this.#settle();
  }

  #sendPiece(item: Outgoing): boolean {
    const remaining = item.bytes.length - item.offset;
    const n = Math.min(remaining, FRAGMENT_BYTES, this.#credit - FRAME_COST_BYTES);
    if (n < remaining && n < MIN_FRAGMENT_BYTES) return false;
    const piece = item.bytes.subarray(item.offset, item.offset + n);
    item.offset += n;
    this.#credit -= n + FRAME_COST_BYTES;
    const last = item.offset === item.bytes.length;
    const kind = item.kind === "json"
      ? (last ? FrameKind.Json : FrameKind.JsonMore)
      : (last ? FrameKind.Bytes : FrameKind.BytesMore);
    this.#host.write(kind, this.id, piece);
    return true;
  }

  cancel(reason = "cancelled by the other side", kind: ErrorKind = "canceled"): void {
    this.abort(new FleetError(kind, reason));
  }

  /** Fails the stream on this side and tells the peer. */
  abort(error: FleetError): void {
    if (this.over) return this.#dropIncoming();
    this.#host.writeError(this.id, error);
    this.fail(error);
    this.#dropIncoming();
  }

  /**
   * Ends both directions without an error, after pending messages have been sent. Messages that
   * still arrive are dropped.
   */
  closeBoth(): void {
    this.#discard();
    if (!this.over) void this.end().catch(() => {});
  }

  /** Drops all unread data, because there is no reader any more. */
  #discard(): void {
    this.#discarding = true;
    this.#dropIncoming();
    this.#grant();
  }

  // --- receiving ---

  /**
   * Enlarges the receive window. Unary calls keep the initial window, because their bodies rarely
   * exceed it.
   */
  widen(bytes: number = this.#host.limits.windowBytes): void {
    this.#window = bytes;
    this.#grant();
  }

  onWindow(grant: number): void {
    this.#credit = Math.min(this.#credit + grant, 0xffffffff);
    this.resume();
  }

  /** Receives a piece of a message; returns an error message if the peer violated the protocol. */
  onPiece(kind: FrameKind, payload: Uint8Array): string | undefined {
    if (this.#remoteEnded) return this.#localEnded ? undefined : "data after the end of a stream";
    const cost = payload.length + FRAME_COST_BYTES;
    if (cost > this.#granted) return `${cost} bytes sent where ${this.#granted} were granted`;
    this.#granted -= cost;
    if (this.#discarding) return void this.#grant();
    const json = kind === FrameKind.Json || kind === FrameKind.JsonMore;
    if (this.#partialOpen && json !== this.#partialJson) return "one message of two kinds";
    if (this.#partial.length + payload.length > this.#host.limits.maxMessageBytes) {
      const max = this.#host.limits.maxMessageBytes;
      return void this.abort(new FleetError("invalid", `a message exceeds ${max} bytes`));
    }
    if (!this.#host.buffer(cost)) {
      return void this.abort(
        new FleetError("unavailable", "too many unread bytes on one connection"),
      );
    }
    this.#partialCost += cost;
    if (kind === FrameKind.BytesMore || kind === FrameKind.JsonMore) {
      this.#partial.append(payload);
      this.#partialJson = json;
      this.#partialOpen = true;
      this.#grant();
      return undefined;
    }
    if (this.#partialOpen) this.#partial.append(payload);
    const bytes = this.#partialOpen ? this.#partial.take() : payload.slice();
    this.#partialOpen = false;
    this.#queuedCost += this.#partialCost;
    this.#incoming.push({ json, bytes, cost: this.#partialCost });
    this.#partialCost = 0;
    this.#wake();
    return undefined;
  }

  onEnd(both: boolean): void {
    this.#remoteEnded = true;
    if (both) {
      this.#localEnded = true;
      this.#closedByPeer = true;
      const error = new FleetError("canceled", FINISHED);
      for (const item of this.#outgoing.splice(0)) item.reject(error);
    }
    this.#wake();
    this.#settle();
  }

  /** Fails the stream; messages that arrived before can still be read. */
  fail(error: FleetError): void {
    if (this.over) return;
    this.#failure = error;
    for (const item of this.#outgoing.splice(0)) item.reject(error);
    this.#controller?.abort(error);
    this.#wake();
    this.#finished();
  }

  #finished(): void {
    this.#host.finished(this);
    this.onOver?.();
    this.onOver = undefined;
  }

  #settle(): void {
    if (this.#localEnded && this.#remoteEnded && this.#outgoing.length === 0 && !this.#failure) {
      this.#finished();
    }
  }

  /**
   * Lets the peer send more data, once at least half of the receive window is free. A partly
   * received message counts against the window only while unread messages are queued ahead of it.
   * If it always counted, a message larger than the window could never arrive in full.
   */
  #grant(): void {
    if (this.#remoteEnded || this.#failure) return;
    const held = this.#incoming.length === 0 ? 0 : this.#queuedCost + this.#partialCost;
    const room = this.#window - this.#granted - held;
    if (room < this.#window / 2) return;
    this.#granted += room;
    this.#host.writeWindow(this.id, room);
  }

  #dropIncoming(): void {
    this.#host.buffer(-this.#queuedCost - this.#partialCost);
    this.#incoming.length = 0;
    this.#partial.clear(0);
    this.#partialOpen = false;
    this.#queuedCost = 0;
    this.#partialCost = 0;
  }

  // --- reading ---

  /** The next message; there can be only one reader. */
  next(): Promise<IteratorResult<unknown, undefined>> {
    if (this.#waiter) return Promise.reject(new FleetError("conflict", "the stream has a reader"));
    return new Promise((resolve, reject) => {
      this.#waiter = { resolve, reject };
      this.#wake();
    });
  }

  #wake(): void {
    const waiter = this.#waiter;
    if (!waiter) return;
    const message = this.#incoming.shift();
    if (message) {
      this.#waiter = undefined;
      this.#queuedCost -= message.cost;
      this.#host.buffer(-message.cost);
      this.#grant();
      if (!message.json) return waiter.resolve({ done: false, value: message.bytes });
      try {
        const value: unknown = parseJson(decoder.decode(message.bytes));
        waiter.resolve({ done: false, value });
      } catch {
        const error = new FleetError("invalid", "a message is not JSON");
        this.abort(error);
        waiter.reject(error);
      }
    } else if (this.#failure) {
      this.#waiter = undefined;
      this.#dropIncoming();
      waiter.reject(this.#failure);
    } else if (this.#remoteEnded) {
      this.#waiter = undefined;
      waiter.resolve(DONE);
    }
  }

  [Symbol.asyncIterator](): AsyncIterator<unknown, undefined> {
    return {
      next: () => this.next(),
      return: () => {
        // Do not cancel a stream that a handler is serving. If the handler threw, its error must
        // still be sent to the peer.
        if (!this.served && !this.#remoteEnded) this.cancel("the reader left the stream");
        this.#discard();
        return Promise.resolve(DONE);
      },
    };
  }
}
