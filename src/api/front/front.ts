import type { Clock } from "../../base/clock.ts";
import { concatBytes } from "../../base/concat_bytes.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { errorResponse } from "../error_status.ts";
import { BodyReader, BodyTooLargeError } from "./body_reader.ts";
import { close, splice, writeAll } from "../../base/duplex.ts";
import type { Duplex } from "../../base/duplex.ts";
import { FrontRequest } from "./front_request.ts";
import { engineHead, headEnd, header, MAX_HEAD_BYTES, parseHead } from "./request_head.ts";
import type { RequestHead } from "./request_head.ts";
import { apiPath, isFleetRoute, isRegistryRoute, readContainer } from "./route_choice.ts";

type App = (request: Request) => Response | Promise<Response>;

export interface FrontOptions {
  /** fleet's own routes. */
  readonly app: App;
  /**
   * Authorizes a request from its head, and returns the routes that serve this client. If this
   * function is not provided, all clients may do everything.
   * @throws FleetError with the reason for a refusal
   */
  readonly admit?: (head: RequestHead) => Promise<App>;
  /** Opens a new connection to the engine. @throws FleetError unavailable */
  readonly dialEngine: () => Promise<Duplex>;
  readonly logger: Logger;
  /** The clock for request timeouts. Without a clock, requests never time out. */
  readonly clock?: Pick<Clock, "after">;
  /** Whether the container belongs to a task on another node. */
  readonly isRemote?: (container: string) => Promise<boolean>;
  /**
   * Opens a connection to another node's engine if the request must go there; otherwise returns
   * undefined.
   */
  readonly openRemote?: (head: RequestHead) => Promise<Duplex | undefined>;
  /** Opens a connection to this node's image registry. @throws FleetError unavailable */
  readonly dialRegistry?: () => Promise<Duplex>;
}

/**
 * The largest request body that fleet's routes accept, except for backups. The limit is generous:
 * the largest body that a client needs to send is a config of 1,000 KiB, encoded in base64.
 */
const MAX_BODY_BYTES = 8 * 1024 * 1024;
/** Maximum number of bytes to drain from a refused request's body before closing the connection. */
const MAX_THROWN_BYTES = 64 * 1024 * 1024;
/**
 * Size limit for an uploaded backup, which arrives as a single request body. The limit is generous:
 * a backup of 100,000 tasks is about 20 MB.
 */
const MAX_BACKUP_BYTES = 512 * 1024 * 1024;
/**
 * How long a client may take to send a request, from the first to the last byte. For a request that
 * goes to the engine, the limit applies only to the head.
 */
const REQUEST_TIMEOUT_MS = 60_000;
/** Bytes per read from a client; most requests are smaller. */
const READ_BYTES = 16 * 1024;
const encoder = new TextEncoder();
/**
 * A route sets this header to mark its response as a stream. The header is removed before the
 * response is sent to the client.
 */
export const STREAM_HEADER = "fleet-stream";
/** The first byte that a TLS client sends. */
const TLS_HANDSHAKE = 0x16;

/**
 * Serves one client connection. Reads the head of each request, then either answers the request
 * with fleet's own routes or connects the client to the engine. In the second case, everything
 * after the head is relayed unparsed, so every feature of the engine works (attach, exec, build).
 */
export async function serveConnection(client: Duplex, options: FrontOptions): Promise<void> {
  let rest: Uint8Array = new Uint8Array(0);
  const buffer = new Uint8Array(READ_BYTES);
  let patience: (() => void) | undefined;
  // The timeout starts with the first byte of a request, so a client can stay idle between
  // requests.
  const hurry = () => {
    patience ??= options.clock?.after(REQUEST_TIMEOUT_MS, () => close(client));
  };
  const relax = () => {
    patience?.();
    patience = undefined;
  };
  try {
    for (;;) {
      const read = await readHead(client, rest, buffer, hurry);
      if (!read) return;
      const { head, after } = read;
      const app = options.admit
        ? await options.admit(head).catch((error: unknown) => {
          throw new RefusedError(error);
        })
        : options.app;
      const exchange = await options.openRemote?.(head);
      if (exchange) {
        relax();
        await continueIfAsked(client, head);
        return await splice(client, exchange, after);
      }
      if (options.dialRegistry && isRegistryRoute(head.target)) {
        relax();
        return await toEngine(client, head, after, {
          ...options,
          dialEngine: options.dialRegistry,
        });
      }
      const container = readContainer(head.method, head.target);
      const remote = container !== undefined && await options.isRemote?.(container);
      if (!remote && !isFleetRoute(head.method, head.target)) {
        relax();
        return await toEngine(client, head, after, options);
      }
      const maxBytes = maxBodyBytes(head.target);
      const body = new BodyReader(client, head, after, maxBytes);
      // Backups have no time limit, because disks and networks can be slow.
      if (maxBytes > MAX_BODY_BYTES) relax();
      else if (!body.isHere) hurry();
      body.checkLength();
      await continueIfAsked(client, head);
      const request = new FrontRequest(head, await body.readAll());
      relax();
      const keepAlive = await answer(client, head, request, { ...options, app });
      if (!keepAlive) return;
      rest = body.rest;
    }
  } catch (error) {
    if (error instanceof BodyTooLargeError) {
      hurry();
      await refuseUnread(client, 413, error.message).catch(() => {});
    } else if (error instanceof RefusedError) {
      hurry();
      const { status } = errorResponse(error.cause);
      await refuseUnread(client, status, error.message).catch(() => {});
    } else if (error instanceof FleetError) {
      await writeResponse(client, errorResponse(error), { keepAlive: false, head: undefined })
        .catch(() => {});
    } else options.logger.log("debug", "a client's connection ended", { error: messageOf(error) });
  } finally {
    relax();
    close(client);
  }
}

/**
 * Sends an error response, then drains the rest of the request body up to a limit. Most clients
 * only read the response once they have sent everything, and would miss it if the connection closed
 * earlier.
 */
async function refuseUnread(client: Duplex, status: number, message: string): Promise<void> {
  const body = encoder.encode(JSON.stringify({ message }));
  const headers = { "content-type": "application/json", "content-length": `${body.length}` };
  const response = new Response(body, { status, headers });
  await writeResponse(client, response, { keepAlive: false, head: undefined });
  await client.closeWrite();
  const buffer = new Uint8Array(READ_BYTES);
  for (let thrown = 0; thrown < MAX_THROWN_BYTES;) {
    const count = await client.read(buffer);
    if (count === null) return;
    thrown += count;
  }
}

/** Thrown when `admit` refuses a request. The request's body has not been read at that point. */
class RefusedError extends Error {
  override readonly name = "RefusedError";
  constructor(cause: unknown) {
    super(messageOf(cause), { cause });
  }
}

function maxBodyBytes(target: string): number {
  return apiPath(target).startsWith("/fleet/backup/") ? MAX_BACKUP_BYTES : MAX_BODY_BYTES;
}

/** Sends `100 Continue` if the client is waiting for that response before sending the body. */
async function continueIfAsked(client: Duplex, head: RequestHead): Promise<void> {
  if (header(head, "expect")?.toLowerCase() !== "100-continue") return;
  await writeAll(client, encoder.encode("HTTP/1.1 100 Continue\r\n\r\n"));
}

async function readHead(
  client: Duplex,
  rest: Uint8Array,
  buffer: Uint8Array,
  hurry: () => void,
): Promise<{ head: RequestHead; after: Uint8Array } | undefined> {
  let bytes = rest;
  // A head can arrive in many small pieces. To avoid copying it for every piece, `bytes` doubles in
  // size when it is full. To avoid searching it again, `seen` counts the bytes already searched.
  let held = bytes.length;
  let seen = 0;
  for (;;) {
    const end = headEnd(bytes.subarray(0, held), seen);
    if (end >= 0) return { head: parseHead(bytes.subarray(0, end)), after: bytes.slice(end, held) };
    if (held > MAX_HEAD_BYTES) {
      throw new FleetError("invalid", "bad HTTP request: the head is too long");
    }
    seen = held;
    if (held > 0) hurry();
    const n = await client.read(buffer);
    if (n === null) return undefined;
    if (held === 0) {
      // Reject a TLS handshake at once. An engine that pushes images through this API tries TLS
      // first, and would otherwise hang waiting for a reply.
      if (buffer[0] === TLS_HANDSHAKE) {
        throw new FleetError("invalid", "this socket speaks plain HTTP: connect without TLS");
      }
      // Nearly every head arrives in one read and needs no copy.
      const whole = headEnd(buffer.subarray(0, n));
      if (whole >= 0) {
        const head = parseHead(buffer.subarray(0, whole));
        return { head, after: buffer.slice(whole, n) };
      }
    }
    if (held + n > bytes.length || bytes === rest) {
      const grown = new Uint8Array(Math.max(2 * held, held + n, READ_BYTES));
      grown.set(bytes.subarray(0, held));
      bytes = grown;
    }
    bytes.set(buffer.subarray(0, n), held);
    held += n;
  }
}

async function toEngine(
  client: Duplex,
  head: RequestHead,
  after: Uint8Array,
  options: FrontOptions,
): Promise<void> {
  let engine: Duplex;
  try {
    engine = await options.dialEngine();
  } catch (error) {
    await writeResponse(client, errorResponse(error), { keepAlive: false, head });
    return;
  }
  await splice(client, engine, concatBytes([engineHead(head), after]));
}

async function answer(
  client: Duplex,
  head: RequestHead,
  request: FrontRequest,
  options: FrontOptions,
): Promise<boolean> {
  const connection = header(head, "connection")?.toLowerCase();
  const keepAlive = connection !== "close" &&
    (head.version === "1.1" || connection === "keep-alive");
  try {
    const response = await options.app(request.asRequest());
    if (!response.headers.has(STREAM_HEADER)) {
      await writeWhole(client, response, { keepAlive, head });
      return keepAlive;
    }
    // Abort the request when the client disconnects, or an endless stream would never stop.
    void watchForEnd(client, request);
    await writeResponse(client, response, { keepAlive: false, head }, (error) => {
      // The headers have been sent, so it is too late for an error response. The missing final
      // chunk tells the client that the stream was cut short.
      options.logger.log("debug", "a stream was cut", { error: messageOf(error) });
      request.abort(error);
    });
    return false;
  } catch (error) {
    request.abort(error);
    throw error;
  }
}

/**
 * Aborts the request when the client disconnects. A client sends nothing while it receives a
 * stream, so the function starts a read and treats any outcome as a disconnect.
 */
function watchForEnd(client: Duplex, request: FrontRequest): Promise<void> {
  const gone = () => request.abort(new FleetError("canceled", "the client is gone"));
  return client.read(new Uint8Array(1)).then(gone, gone);
}

/**
 * Sends a response's head and body in a single write. Writes are expensive: one write takes as long
 * as building the whole response.
 */
async function writeWhole(
  client: Duplex,
  response: Response,
  options: { keepAlive: boolean; head: RequestHead },
): Promise<void> {
  const bodiless = response.status === 204 || response.status === 304;
  const body = bodiless ? new Uint8Array(0) : new Uint8Array(await response.arrayBuffer());
  let head = statusLine(response);
  for (const [name, value] of response.headers) {
    if (name !== "content-length") head += `${wireName(name)}: ${value}\r\n`;
  }
  const connection = options.keepAlive ? "keep-alive" : "close";
  head += bodiless ? "" : `Content-Length: ${body.length}\r\n`;
  const start = encoder.encode(`${head}Connection: ${connection}\r\n\r\n`);
  await writeAll(client, options.head.method === "HEAD" ? start : concatBytes([start, body]));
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
async function writeResponse(
  client: Duplex,
  response: Response,
  options: { keepAlive: boolean; head: RequestHead | undefined },
  cut: (error: unknown) => void = (error) => {
    throw error;
  },
): Promise<void> {
  const headers = new Headers(response.headers);
  headers.delete(STREAM_HEADER);
  const bodiless = options.head?.method === "HEAD" || response.status === 204 ||
    response.status === 304;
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
