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

export function encodeMessage(value: object, bytes: Uint8Array = new Uint8Array()): Uint8Array {
  const text = JSON.stringify(value);
  const textBytes = Buffer.byteLength(text);
  const encoded = Buffer.allocUnsafe(HEADER_BYTES + textBytes + bytes.length);
  encoded.writeUInt32BE(textBytes, 0);
  encoded.writeUInt32BE(bytes.length, 4);
  encoded.write(text, HEADER_BYTES);
  encoded.set(bytes, HEADER_BYTES + textBytes);
  return encoded;
}

export const frameFor = (partner: Partner, encoded: readonly Uint8Array[]): Uint8Array =>
  Buffer.concat([Uint8Array.of(PARTNERS.indexOf(partner)), ...encoded]);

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
