/** Writes responses to a client of the front. */
import { concatBytes } from "../../base/concat_bytes.ts";
import { writeAll } from "../../base/duplex.ts";
import type { Duplex } from "../../base/duplex.ts";
import { FrontResponse } from "./front_response.ts";
import type { RequestHead } from "./request_head.ts";

/**
 * A route sets this header to mark its response as a stream. The header is removed before the
 * response is sent to the client.
 */
export const STREAM_HEADER = "fleet-stream";
const encoder = new TextEncoder();

/**
 * Sends a response's head and body in a single write. Writes are expensive: one write takes as long
 * as building the whole response.
 */
export function writeWhole(
  client: Duplex,
  response: Response,
  options: WholeOptions,
): Promise<void> {
  if (response instanceof FrontResponse) {
    const { content } = response;
    // Short ASCII text, as most answers to changes are, is encoded together with its head.
    if (content.length <= MAX_JOINED_CHARS && !/[^ -~]/.test(content)) {
      const head = wholeHead(response, content.length, options);
      return writeAll(
        client,
        encoder.encode(options.head.method === "HEAD" ? head : head + content),
      );
    }
    return writeBytes(client, response, encoder.encode(content), options);
  }
  if (isBodiless(response)) return writeBytes(client, response, new Uint8Array(0), options);
  return response.arrayBuffer().then((body) =>
    writeBytes(client, response, new Uint8Array(body), options)
  );
}

interface WholeOptions {
  readonly keepAlive: boolean;
  readonly head: RequestHead;
}

const MAX_JOINED_CHARS = 1_024;

function isBodiless({ status }: Response): boolean {
  return status === 204 || status === 304;
}

function writeBytes(
  client: Duplex,
  response: Response,
  body: Uint8Array,
  options: WholeOptions,
): Promise<void> {
  const start = encoder.encode(wholeHead(response, body.length, options));
  return writeAll(client, options.head.method === "HEAD" ? start : concatBytes([start, body]));
}

function wholeHead(response: Response, length: number, { keepAlive }: WholeOptions): string {
  let head = statusLine(response);
  response.headers.forEach((value, name) => {
    if (name !== "content-length") head += `${wireName(name)}: ${value}\r\n`;
  });
  if (!isBodiless(response)) head += `Content-Length: ${length}\r\n`;
  return `${head}Connection: ${keepAlive ? "keep-alive" : "close"}\r\n\r\n`;
}

function statusLine({ status, statusText }: Response): string {
  return `HTTP/1.1 ${status} ${statusText || REASONS[status] || "Status"}\r\n`;
}

const wireNames = new Map<string, string>();
/**
 * Maximum number of cached header names. This is far more than the number of distinct names that
 * fleet's routes and the engine send.
 */
const MAX_WIRE_NAMES = 200;

/** Capitalizes a header name: `content-type` becomes `Content-Type`. */
function wireName(name: string): string {
  let text = wireNames.get(name);
  if (text === undefined) {
    text = name.replace(/(^|-)[a-z]/g, (part) => part.toUpperCase());
    if (wireNames.size < MAX_WIRE_NAMES) wireNames.set(name, text);
  }
  return text;
}

/**
 * Writes a response to the client, sending the body in pieces as they become available.
 * @param cut Called with the error if reading or sending the body fails partway. By default, the
 * error is thrown.
 */
export async function writeResponse(
  client: Duplex,
  response: Response,
  options: { keepAlive: boolean; head: RequestHead | undefined },
  cut: (error: unknown) => void = (error) => {
    throw error;
  },
): Promise<void> {
  const headers = new Headers(response.headers);
  headers.delete(STREAM_HEADER);
  const bodiless = options.head?.method === "HEAD" || isBodiless(response);
  const known = headers.has("content-length") || bodiless || response.body === null;
  if (response.body === null && !headers.has("content-length") && response.status !== 204) {
    headers.set("content-length", "0");
  }
  const chunked = !known && options.head?.version !== "1.0";
  if (chunked) headers.set("transfer-encoding", "chunked");
  headers.set("connection", options.keepAlive ? "keep-alive" : "close");
  let start = statusLine(response);
  for (const [name, value] of headers) start += `${wireName(name)}: ${value}\r\n`;
  // The head is sent at once: some clients wait for it before they continue.
  await writeAll(client, encoder.encode(start + "\r\n"));
  if (bodiless || !response.body) {
    await response.body?.cancel();
    return;
  }
  try {
    for await (const chunk of response.body) {
      if (chunk.length > 0) await writeAll(client, chunked ? asChunk(chunk) : chunk);
    }
    if (chunked) await writeAll(client, LAST_CHUNK);
  } catch (error) {
    cut(error);
  }
}

const LAST_CHUNK = encoder.encode("0\r\n\r\n");
const LINE_END = encoder.encode("\r\n");

/**
 * Encodes `bytes` as one HTTP chunk (size, data and line end) in a single array. Copying the data
 * costs far less than writing the parts separately.
 */
function asChunk(bytes: Uint8Array): Uint8Array {
  const size = encoder.encode(`${bytes.length.toString(16)}\r\n`);
  return concatBytes([size, bytes, LINE_END]);
}

const REASONS: Readonly<Record<number, string>> = {
  200: "OK",
  201: "Created",
  204: "No Content",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  409: "Conflict",
  413: "Request Entity Too Large",
  500: "Internal Server Error",
  501: "Not Implemented",
  503: "Service Unavailable",
};
