/**
 * Encodes and decodes frames, the units on the wire. A frame consists of the payload length (u32),
 * the kind (u8), the stream id (u32) and the payload, all big-endian.
 */
import { GrowBuffer } from "./grow_buffer.ts";

/** The largest accepted payload. Senders split messages into pieces of {@link FRAGMENT_BYTES}. */
export const MAX_FRAME_BYTES = 4 * 1024 * 1024;
/**
 * The largest payload that is sent in one frame. It is small so that a ping never waits long behind
 * a data frame.
 */
export const FRAGMENT_BYTES = 64 * 1024;
const FRAME_HEADER_BYTES = 9;
/**
 * The largest buffer that a decoder keeps for reuse. The buffer grows by doubling, so it can reach
 * twice the size of a frame that carries a full fragment.
 */
const KEPT_BYTES = 2 * (FRAME_HEADER_BYTES + FRAGMENT_BYTES);

export const FrameKind = {
  /** JSON `{r: route, m: meta}`: opens the stream. */
  Open: 1,
  /** The last (or only) piece of a binary message. */
  Bytes: 2,
  /** A piece of a binary message; more follow. */
  BytesMore: 3,
  Json: 4,
  JsonMore: 5,
  /** No more messages from the sender of this frame. */
  End: 6,
  /** Like End, but the sender of this frame also stops reading. */
  Close: 7,
  /**
   * JSON `{k: kind, m: message}`: the stream failed or was cancelled, and both directions have
   * ended.
   */
  Error: 8,
  /** u32: the number of additional bytes that may be sent on the stream. */
  Window: 9,
  /** 8 bytes, which the peer echoes in a Pong. Stream id 0. */
  Ping: 10,
  Pong: 11,
  /**
   * The sender is closing the connection. The payload is JSON, `{k: kind, m: message}`, and gives
   * the reason. The stream id is 0.
   */
  GoAway: 12,
} as const;

export type FrameKind = typeof FrameKind[keyof typeof FrameKind];

const LAST_KIND = FrameKind.GoAway;
/** The longest JSON payload of Open, Error and GoAway. */
export const MAX_CONTROL_BYTES = 64 * 1024;

export interface FrameSink {
  /** `payload` is a view that is valid only during the call. Returning false stops the decoder. */
  frame(kind: FrameKind, streamId: number, payload: Uint8Array): boolean;
}

export function appendFrame(
  out: GrowBuffer,
  kind: FrameKind,
  streamId: number,
  payload: Uint8Array,
): void {
  const start = out.reserve(FRAME_HEADER_BYTES + payload.length);
  const to = out.buffer;
  putU32(to, start, payload.length);
  to[start + 4] = kind;
  putU32(to, start + 5, streamId);
  to.set(payload, start + FRAME_HEADER_BYTES);
}

export function putU32(to: Uint8Array, at: number, value: number): void {
  to[at] = value >>> 24;
  to[at + 1] = value >>> 16;
  to[at + 2] = value >>> 8;
  to[at + 3] = value;
}

export function getU32(from: Uint8Array, at: number): number {
  return ((from[at]! << 24) | (from[at + 1]! << 16) | (from[at + 2]! << 8) | from[at + 3]!) >>> 0;
}

/** Why a frame with this header cannot be accepted, or undefined. */
function headerFault(
  length: number,
  kind: number,
  id: number,
  maxPayload: number,
): string | undefined {
  if (kind < 1 || kind > LAST_KIND) return `unknown frame kind ${kind}`;
  if (length > maxPayload) return `frame of ${length} bytes, at most ${maxPayload} are accepted`;
  const onConnection = kind === FrameKind.Ping || kind === FrameKind.Pong ||
    kind === FrameKind.GoAway;
  if (onConnection !== (id === 0)) return `frame kind ${kind} on stream ${id}`;
  switch (kind) {
    case FrameKind.Window:
      return length === 4 ? undefined : `window frame of ${length} bytes`;
    case FrameKind.Ping:
    case FrameKind.Pong:
      return length === 8 ? undefined : `ping frame of ${length} bytes`;
    case FrameKind.End:
    case FrameKind.Close:
      return length === 0 ? undefined : `end frame of ${length} bytes`;
    case FrameKind.Open:
    case FrameKind.Error:
    case FrameKind.GoAway:
      return length <= MAX_CONTROL_BYTES ? undefined : `control frame of ${length} bytes`;
    default:
      return undefined;
  }
}

/**
 * Splits a byte stream into frames. `push` never throws for malformed data: it returns an error,
 * and so does every later call. The decoder buffers at most one incomplete frame. Its buffer grows
 * with the bytes that arrive, not with the length that the frame's header announces.
 */
export class FrameDecoder {
  readonly #partial = new GrowBuffer(4096);
  #fault: string | undefined;

  constructor(readonly maxPayloadBytes: number = MAX_FRAME_BYTES) {}

  /** Whether part of a frame has arrived and the rest is still missing. */
  get midFrame(): boolean {
    return this.#partial.length > 0;
  }

  /** Decodes more bytes; returns an error when the stream is malformed, otherwise undefined. */
  push(chunk: Uint8Array, sink: FrameSink): string | undefined {
    if (this.#fault !== undefined) return this.#fault;
    let rest = chunk;
    while (rest.length > 0) {
      if (this.#partial.length > 0) {
        const taken = this.#fillPartial(rest);
        if (this.#fault !== undefined) return this.#fault;
        rest = rest.subarray(taken);
        const whole = this.#partial.buffer.subarray(0, this.#partial.length);
        const end = frameEnd(whole);
        if (end === undefined || whole.length < end) continue;
        const more = deliver(whole, end, sink);
        this.#partial.clear(KEPT_BYTES);
        if (!more) return undefined;
        continue;
      }
      const end = frameEnd(rest);
      if (end !== undefined && (this.#fault = this.#check(rest)) !== undefined) return this.#fault;
      if (end === undefined || rest.length < end) {
        this.#partial.append(rest);
        return undefined;
      }
      const more = deliver(rest, end, sink);
      rest = rest.subarray(end);
      if (!more) return undefined;
    }
    return undefined;
  }

  /**
   * Adds bytes to the incomplete frame: up to the end of the header or, if the header is complete,
   * up to the end of the payload. Returns the number of bytes consumed.
   */
  #fillPartial(rest: Uint8Array): number {
    const have = this.#partial.length;
    const headerKnown = have >= FRAME_HEADER_BYTES;
    const target = headerKnown
      ? FRAME_HEADER_BYTES + getU32(this.#partial.buffer, 0)
      : FRAME_HEADER_BYTES;
    const take = Math.min(target - have, rest.length);
    this.#partial.append(rest.subarray(0, take));
    if (!headerKnown && this.#partial.length >= FRAME_HEADER_BYTES) {
      this.#fault = this.#check(this.#partial.buffer);
    }
    return take;
  }

  #check(header: Uint8Array): string | undefined {
    return headerFault(getU32(header, 0), header[4]!, getU32(header, 5), this.maxPayloadBytes);
  }
}

function frameEnd(bytes: Uint8Array): number | undefined {
  return bytes.length < FRAME_HEADER_BYTES ? undefined : FRAME_HEADER_BYTES + getU32(bytes, 0);
}

function deliver(bytes: Uint8Array, end: number, sink: FrameSink): boolean {
  const kind = bytes[4] as FrameKind;
  return sink.frame(kind, getU32(bytes, 5), bytes.subarray(FRAME_HEADER_BYTES, end));
}
