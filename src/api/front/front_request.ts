import { parseJson } from "../../base/parse_json.ts";
import { header } from "./request_head.ts";
import type { RequestHead } from "./request_head.ts";

const decoder = new TextDecoder();

/**
 * A lightweight substitute for the platform's `Request`. It has only what is used: Hono reads url,
 * method, headers and the body as text, and the routes read the signal. A real `Request` sets up
 * streams and conversions that are not needed here. For a small write request, this setup takes
 * several times as long as all of fleet's own work.
 */
export class FrontRequest {
  readonly url: string;
  readonly headers: FrontHeaders;
  readonly #head: RequestHead;
  readonly #body: Uint8Array;
  #controller: AbortController | undefined;

  constructor(head: RequestHead, body: Uint8Array) {
    this.#head = head;
    this.#body = body;
    this.headers = new FrontHeaders(head);
    this.url = `http://fleet${head.target}`;
  }

  get method(): string {
    return this.#head.method;
  }

  /**
   * Aborts when the client disconnects. fleet only detects a disconnect while it streams a
   * response.
   */
  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal;
  }

  abort(reason: unknown): void {
    (this.#controller ??= new AbortController()).abort(reason);
  }

  get body(): null {
    return null;
  }

  text(): Promise<string> {
    return Promise.resolve(decoder.decode(this.#body));
  }

  json(): Promise<unknown> {
    return this.text().then((text) => parseJson(text));
  }

  arrayBuffer(): Promise<ArrayBuffer> {
    return Promise.resolve(this.#body.slice().buffer as ArrayBuffer);
  }

  /**
   * Casts this object to the `Request` that Hono expects. This is safe because Hono only uses the
   * members above.
   */
  asRequest(): Request {
    return this as unknown as Request;
  }
}

/**
 * `get` and `has` search the parsed request head directly. The complete set of headers is only
 * built for `forEach`.
 */
class FrontHeaders implements Pick<Headers, "get" | "has" | "forEach"> {
  readonly #head: RequestHead;

  constructor(head: RequestHead) {
    this.#head = head;
  }

  get(name: string): string | null {
    return header(this.#head, name.toLowerCase()) ?? null;
  }

  has(name: string): boolean {
    return this.get(name) !== null;
  }

  forEach(callback: Parameters<Headers["forEach"]>[0]): void {
    new Headers(this.#head.headers as [string, string][]).forEach(callback);
  }
}
