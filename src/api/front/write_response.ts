/** Writes responses to a client of the front. */
import { concatBytes } from "../../base/concat_bytes.ts";
import { type Duplex, writeAll } from "../../base/duplex.ts";
import type { RequestHead } from "./request_head.ts";

/**
 * A route sets this header to mark its response as a stream. The header is removed before the
 * response is sent to the client.
 */
export const STREAM_HEADER = "fleet-stream";
const encoder = new TextEncoder();

/** Sends a response's head and body in a single write. */
export async function writeWhole(
  client: Duplex,
  response: Response,
  options: { readonly keepAlive: boolean; readonly head: RequestHead },
): Promise<void> {
  const body = await response.bytes();
  const start = encoder.encode(wholeHead(response, body.length, options.keepAlive));
  await writeAll(client, options.head.method === "HEAD" ? start : concatBytes([start, body]));
}

function isBodiless({ status }: Response): boolean {
  return status === 204 || status === 304;
}

function wholeHead(response: Response, length: number, keepAlive: boolean): string {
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

/** Capitalizes a header name: `content-type` becomes `Content-Type`. */
function wireName(name: string): string {
  return name.replace(/(^|-)[a-z]/g, (part) => part.toUpperCase());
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
