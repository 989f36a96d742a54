/**
 * The frames between a helper process and its agent. A frame is for the agent, or for the helper on
 * the other node, to which the two agents pass it on unread. It holds any number of messages, each
 * as JSON with bytes after it.
 */
import { Buffer } from "node:buffer";
import { type ErrorKind, factsOf, FleetError, kindOf, messageOf } from "@/src/base/errors.ts";

const PARTNERS = ["agent", "peer"] as const;
export type Partner = typeof PARTNERS[number];

export interface Message {
  readonly value: unknown;
  readonly bytes: Uint8Array<ArrayBuffer>;
}

/** Two lengths come before each message. */
const HEADER_BYTES = 8;

/** A character of JSON takes at most this many bytes. */
const MAX_CHAR_BYTES = 3;
const NO_BYTES = new Uint8Array();
const encoder = new TextEncoder();

/** Writes messages straight into a frame, because a buffer for each costs more than its text. */
export class FrameWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  #view: DataView;
  /** A frame begins with one byte for its partner. */
  #length = 1;

  constructor(partner: Partner) {
    this.#bytes = Uint8Array.of(PARTNERS.indexOf(partner));
    this.#view = new DataView(this.#bytes.buffer);
  }

  /** The size of the frame's messages. */
  get messageBytes(): number {
    return this.#length - 1;
  }

  add(value: object, bytes: Uint8Array = NO_BYTES): void {
    const text = JSON.stringify(value);
    const textStart = this.#length + HEADER_BYTES;
    this.#ensureCapacity(textStart + MAX_CHAR_BYTES * text.length + bytes.length);
    const { written } = encoder.encodeInto(text, this.#bytes.subarray(textStart));
    this.#view.setUint32(this.#length, written);
    this.#view.setUint32(this.#length + 4, bytes.length);
    this.#bytes.set(bytes, textStart + written);
    this.#length = textStart + written + bytes.length;
  }

  /** Returns the frame, and begins an empty one. */
  take(): Uint8Array {
    const frame = this.#bytes.slice(0, this.#length);
    this.#length = 1;
    return frame;
  }

  #ensureCapacity(capacity: number): void {
    if (capacity <= this.#bytes.length) return;
    const larger = new Uint8Array(Math.max(capacity, 2 * this.#bytes.length));
    larger.set(this.#bytes);
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer);
  }
}

/** A frame with one message. */
export function frameFor(partner: Partner, value: object): Uint8Array {
  const writer = new FrameWriter(partner);
  writer.add(value);
  return writer.take();
}

export const partnerOf = (frame: Uint8Array): Partner => frame[0] === 0 ? "agent" : "peer";

export function messagesIn(frame: Uint8Array): Message[] {
  const all = Buffer.from(frame.buffer as ArrayBuffer, frame.byteOffset, frame.length);
  const messages: Message[] = [];
  for (let at = 1; at < all.length;) {
    const textEnd = at + HEADER_BYTES + all.readUInt32BE(at);
    const end = textEnd + all.readUInt32BE(at + 4);
    const value: unknown = JSON.parse(all.toString("utf8", at + HEADER_BYTES, textEnd));
    messages.push({ value, bytes: all.subarray(textEnd, end) });
    at = end;
  }
  return messages;
}

/** Can take the place of any other message. */
interface Failure {
  readonly failure: {
    readonly kind: ErrorKind;
    readonly message: string;
    readonly lacksRoom: boolean;
    readonly isFrozenTooLong: boolean;
  };
}

export function failureOf(error: unknown): Failure {
  const { lacksRoom = false, isFrozenTooLong = false } = factsOf(error) ?? {};
  return {
    failure: { kind: kindOf(error), message: messageOf(error), lacksRoom, isFrozenTooLong },
  };
}

/** @throws FleetError the partner's error, if the message is one */
export function throwIfFailure({ value }: Message): void {
  const { failure } = value as Partial<Failure>;
  if (!failure) return;
  const { kind, message, ...facts } = failure;
  throw new FleetError(kind, message, { facts });
}
