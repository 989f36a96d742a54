import { AssertionError } from "../../base/assert.ts";
import { FleetError, withCause } from "../../base/errors.ts";

/** The largest integer that can be encoded. JavaScript numbers are not exact above this value. */
const MAX_VARINT = Number.MAX_SAFE_INTEGER;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true });

/** Writes varints, strings and byte strings into one growing buffer. */
export class ByteWriter {
  #buffer: Uint8Array;
  #length = 0;

  constructor(capacity = 128) {
    this.#buffer = new Uint8Array(capacity);
  }

  get length(): number {
    return this.#length;
  }

  u8(value: number): void {
    this.#reserve(1);
    this.#buffer[this.#length++] = value;
  }

  /** Writes an integer from 0 to 2^53 - 1 as a varint: seven bits per byte, low bits first. */
  uint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) throw new AssertionError(`uint of ${value}`);
    this.#reserve(8);
    let rest = value;
    while (rest >= 0x80) {
      this.#buffer[this.#length++] = (rest % 0x80) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    this.#buffer[this.#length++] = rest;
  }

  text(value: string): void {
    this.bytes(encoder.encode(value));
  }

  bytes(value: Uint8Array): void {
    this.uint(value.length);
    this.#reserve(value.length);
    this.#buffer.set(value, this.#length);
    this.#length += value.length;
  }

  /** Returns the written bytes. The writer must not be used afterwards. */
  finish(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  #reserve(more: number): void {
    const needed = this.#length + more;
    if (needed <= this.#buffer.length) return;
    const grown = new Uint8Array(Math.max(needed, this.#buffer.length * 2));
    grown.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = grown;
  }
}

/**
 * Reads what {@link ByteWriter} wrote. The reading methods throw FleetError corrupt for invalid or
 * incomplete bytes.
 */
export class ByteReader {
  readonly #buffer: Uint8Array;
  readonly #what: string;
  #offset = 0;

  /** `what` names the value in errors, for example `raft message`. */
  constructor(buffer: Uint8Array, what: string) {
    this.#buffer = buffer;
    this.#what = what;
  }

  get remaining(): number {
    return this.#buffer.length - this.#offset;
  }

  u8(): number {
    const value = this.#buffer[this.#offset];
    if (value === undefined) throw this.corrupt("it ends too early");
    this.#offset++;
    return value;
  }

  uint(): number {
    let value = 0;
    let factor = 1;
    for (let i = 0; i < 8; i++) {
      const byte = this.#buffer[this.#offset++];
      if (byte === undefined) throw this.corrupt("it ends in the middle of a number");
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) {
        if (byte === 0 && i > 0) throw this.corrupt("a number has leading zeros");
        if (value > MAX_VARINT) break;
        return value;
      }
      factor *= 0x80;
    }
    throw this.corrupt("a number is too large");
  }

  text(): string {
    try {
      return decoder.decode(this.bytes());
    } catch (error) {
      if (error instanceof FleetError) throw error;
      throw this.corrupt("a text is not UTF-8");
    }
  }

  /** Reads a length-prefixed byte string. Returns a view into the buffer, not a copy. */
  bytes(): Uint8Array {
    const length = this.uint();
    const end = this.#offset + length;
    if (end > this.#buffer.length) throw this.corrupt("it ends in the middle of a byte string");
    const out = this.#buffer.subarray(this.#offset, end);
    this.#offset = end;
    return out;
  }

  /**
   * Reads the item count of a list. `minBytes` is the smallest possible size of an item. Throws
   * FleetError corrupt if the remaining bytes cannot hold that many items.
   */
  count(minBytes: number): number {
    const n = this.uint();
    if (n * minBytes > this.remaining) {
      throw this.corrupt("it promises more than it holds");
    }
    return n;
  }

  /**
   * Checks that all bytes have been read.
   * @throws FleetError corrupt
   */
  end(): void {
    if (this.remaining > 0) throw this.corrupt("bytes are left over");
  }

  corrupt(why: string): FleetError {
    return new FleetError("corrupt", withCause(`cannot decode a ${this.#what}`, why));
  }
}
