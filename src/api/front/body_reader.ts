import { header } from "../../base/http/head.ts";
import { concatBytes } from "../../base/concat_bytes.ts";
import { FleetError } from "../../base/errors.ts";
import type { Duplex } from "../../base/duplex.ts";
import { badRequest, type RequestHead } from "./request_head.ts";

const MAX_CHUNK_LINE = 1_024;
const MAX_TRAILERS = 100;
const READ_BYTES = 64 * 1024;
const NOTHING = new Uint8Array(0);
const latin1 = new TextDecoder("latin1");

/** The body is larger than fleet's routes accept. Only this error becomes status 413. */
export class BodyTooLargeError extends FleetError {
  constructor(maxBytes: number) {
    super("invalid", `request body too large: at most ${maxBytes} bytes are read`);
  }
}

/**
 * Reads a request's body, whether it has a Content-Length or is chunked. Any bytes after the body
 * are kept for the next request.
 */
export class BodyReader {
  readonly #from: Duplex;
  /** Undefined for a chunked body. */
  readonly #length: number | undefined;
  readonly #maxBytes: number;
  #buffer: Uint8Array;

  constructor(from: Duplex, head: RequestHead, after: Uint8Array, maxBytes: number) {
    this.#from = from;
    const isChunked = header(head, "transfer-encoding") !== undefined;
    this.#length = isChunked ? undefined : Number(header(head, "content-length") ?? 0);
    this.#buffer = after;
    this.#maxBytes = maxBytes;
  }

  /** A copy of the bytes of the next request that arrived with this one. */
  get rest(): Uint8Array {
    return this.#buffer.length === 0 ? NOTHING : this.#buffer.slice();
  }

  /**
   * Checks Content-Length before the body is read. A client that waits for `100 Continue` is then
   * refused before it sends an oversized body.
   * @throws BodyTooLargeError
   */
  checkLength(): void {
    if ((this.#length ?? 0) > this.#maxBytes) this.#tooLarge();
  }

  /** @throws FleetError invalid when the body is incomplete or malformed; BodyTooLargeError */
  async readAll(): Promise<Uint8Array> {
    if (this.#length === undefined) return await this.#chunks();
    this.checkLength();
    return await this.#take(this.#length);
  }

  async #chunks(): Promise<Uint8Array> {
    let out = new Uint8Array(READ_BYTES);
    let total = 0;
    for (;;) {
      const line = await this.#line();
      const size = /^([0-9a-fA-F]{1,8})(?:;.*)?$/.exec(line)?.[1];
      if (size === undefined) badRequest("malformed chunk");
      const length = parseInt(size, 16);
      if (total + length > this.#maxBytes) this.#tooLarge();
      if (length === 0) break;
      // Collect all chunks in one growing array. With a separate array per chunk, a body sent in
      // one-byte chunks would allocate an object for every byte.
      if (total + length > out.length) {
        const grown = new Uint8Array(Math.min(this.#maxBytes, 2 * (total + length)));
        grown.set(out.subarray(0, total));
        out = grown;
      }
      await this.#takeInto(out.subarray(total, total + length));
      total += length;
      if (await this.#line() !== "") badRequest("malformed chunk");
    }
    // Trailers are ignored.
    for (let trailers = 0; await this.#line() !== ""; trailers++) {
      if (trailers >= MAX_TRAILERS) badRequest("too many trailers");
    }
    return out.subarray(0, total);
  }

  async #line(): Promise<string> {
    for (;;) {
      const end = this.#buffer.indexOf(10);
      if (end >= 0 && end <= MAX_CHUNK_LINE) {
        const line = latin1.decode(this.#buffer.subarray(0, end));
        this.#buffer = this.#buffer.subarray(end + 1);
        if (!line.endsWith("\r")) badRequest("malformed chunk");
        return line.slice(0, -1);
      }
      if (this.#buffer.length > MAX_CHUNK_LINE) badRequest("malformed chunk");
      await this.#fill();
    }
  }

  async #take(length: number): Promise<Uint8Array> {
    const out = new Uint8Array(length);
    await this.#takeInto(out);
    return out;
  }

  /**
   * Reads straight into `out`, so that a body that arrives in small pieces is not copied again for
   * every piece.
   */
  async #takeInto(out: Uint8Array): Promise<void> {
    let done = Math.min(this.#buffer.length, out.length);
    out.set(this.#buffer.subarray(0, done));
    this.#buffer = this.#buffer.subarray(done);
    while (done < out.length) {
      const n = await this.#from.read(out.subarray(done, Math.min(done + READ_BYTES, out.length)));
      if (n === null) badRequest("the body was cut off");
      done += n;
    }
  }

  async #fill(): Promise<void> {
    const chunk = new Uint8Array(MAX_CHUNK_LINE);
    const n = await this.#from.read(chunk);
    if (n === null) badRequest("the body was cut off");
    this.#buffer = concatBytes([this.#buffer, chunk.subarray(0, n)]);
  }

  #tooLarge(): never {
    throw new BodyTooLargeError(this.#maxBytes);
  }
}
