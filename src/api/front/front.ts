import { headEnd, header, MAX_HEAD_BYTES } from "../../base/http/head.ts";
import type { Clock } from "../../base/clock.ts";
import { concatBytes } from "../../base/concat_bytes.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { errorResponse } from "../error_status.ts";
import { BodyReader, BodyTooLargeError } from "./body_reader.ts";
import { close, type Duplex, splice, writeAll } from "../../base/duplex.ts";
import { frontRequest } from "./front_request.ts";
import { engineHead, parseHead, type RequestHead } from "./request_head.ts";
import {
  apiPath,
  isClusterPath,
  isFleetRoute,
  isRegistryRoute,
  readContainer,
} from "./route_choice.ts";
import { STREAM_HEADER, writeResponse, writeWhole } from "./write_response.ts";
import { MAX_BODY_BYTES, MAX_THROWN_BYTES, maxBodyBytes } from "../body_limits.ts";
import { engineBody, engineTarget, type Renamed } from "./task_names.ts";
import { serverOf } from "./upgrade.ts";

export { STREAM_HEADER };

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
  /** This node's containers that lack the names of their tasks. */
  readonly renamed?: Renamed;
  /** Whether the container belongs to a task on another node. */
  readonly isRemote?: (container: string) => Promise<boolean>;
  /**
   * Opens a connection to another node's engine if the request must go there; otherwise returns
   * undefined.
   */
  readonly openRemote?: (head: RequestHead) => Promise<Duplex | undefined>;
  /** Opens a connection to this node's image registry. @throws FleetError unavailable */
  readonly dialRegistry?: (() => Promise<Duplex>) | undefined;
}

/**
 * How long a client may take to send a request, from the first to the last byte. For a request that
 * goes to the engine, the limit applies only to the head.
 */
const REQUEST_TIMEOUT_MS = 60_000;
/** Bytes per read from a client; most requests are smaller. */
const READ_BYTES = 16 * 1024;
const encoder = new TextEncoder();
const CONTINUE = encoder.encode("HTTP/1.1 100 Continue\r\n\r\n");
const UPGRADED = encoder.encode(
  "HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n",
);
/** The first byte that a TLS client sends. */
const TLS_HANDSHAKE = 0x16;

/**
 * Serves one client connection. Reads the head of each request, then either answers the request
 * with fleet's own routes or connects the client to the engine. In the second case, everything
 * after the head is relayed unparsed, so every feature of the engine works (attach, exec, build).
 */
export async function serveConnection(client: Duplex, options: FrontOptions): Promise<void> {
  const { renamed = () => [] } = options;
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
      const { head: asked, after } = read;
      const app = options.admit
        ? await options.admit(asked).catch((error: unknown) => {
          throw new RefusedError(error);
        })
        : options.app;
      const head = { ...asked, target: engineTarget(asked.target, renamed) };
      const path = apiPath(head.target);
      if (!isClusterPath(path) && await passOn(client, head, after, options, relax)) return;
      const maxBytes = maxBodyBytes(path);
      const body = new BodyReader(client, head, after, maxBytes);
      body.checkLength();
      // Backups and projects have no time limit, because disks and networks can be slow.
      if (maxBytes > MAX_BODY_BYTES) relax();
      else hurry();
      if (expectsContinue(head)) await writeAll(client, CONTINUE);
      const bytes = engineBody(path, await body.readAll(), renamed);
      relax();
      const keepAlive = await answer(client, head, bytes, app, options.logger);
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
 * Connects the client to another node's engine, the registry or this node's engine, if the request
 * is for one of them, and returns true when that connection has ended. Calls `relax` before it
 * connects, because such a request has no time limit.
 */
async function passOn(
  client: Duplex,
  head: RequestHead,
  after: Uint8Array,
  options: FrontOptions,
  relax: () => void,
): Promise<boolean> {
  const exchange = await options.openRemote?.(head);
  if (exchange) {
    relax();
    if (expectsContinue(head)) await writeAll(client, CONTINUE);
    await splice(client, exchange, after);
    return true;
  }
  const dialRegistry = isRegistryRoute(head.target) ? options.dialRegistry : undefined;
  if (!dialRegistry) {
    if (isFleetRoute(head.method, head.target)) return false;
    const container = readContainer(head.method, head.target);
    if (container !== undefined && await options.isRemote?.(container)) return false;
  }
  relax();
  await toEngine(client, head, after, dialRegistry ?? options.dialEngine);
  return true;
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

/** Whether the client waits for `100 Continue` before it sends the body. */
function expectsContinue(head: RequestHead): boolean {
  return header(head, "expect")?.toLowerCase() === "100-continue";
}

/** Reads the next request's head. */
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
    const end = held === 0 ? -1 : headEnd(bytes.subarray(0, held), seen);
    if (end >= 0) return { head: parseHead(bytes.subarray(0, end)), after: bytes.slice(end, held) };
    if (held > MAX_HEAD_BYTES) {
      throw new FleetError("invalid", "bad HTTP request: the head is too long");
    }
    seen = held;
    if (held > 0) hurry();
    const n = await client.read(buffer);
    if (n === null) return undefined;
    // Reject a TLS handshake at once. An engine that pushes images through this API tries TLS
    // first, and would otherwise hang waiting for a reply.
    if (held === 0 && buffer[0] === TLS_HANDSHAKE) {
      throw new FleetError("invalid", "this socket speaks plain HTTP: connect without TLS");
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
  dial: () => Promise<Duplex>,
): Promise<void> {
  let engine: Duplex;
  try {
    engine = await dial();
  } catch (error) {
    await writeResponse(client, errorResponse(error), { keepAlive: false, head });
    return;
  }
  await splice(client, engine, concatBytes([engineHead(head), after]));
}

async function answer(
  client: Duplex,
  head: RequestHead,
  body: Uint8Array,
  app: App,
  logger: Logger,
): Promise<boolean> {
  const connection = header(head, "connection")?.toLowerCase();
  const keepAlive = connection !== "close" &&
    (head.version === "1.1" || connection === "keep-alive");
  const request = new AbortController();
  try {
    const response = await app(frontRequest(head, body, request.signal));
    if (!response.headers.has(STREAM_HEADER)) {
      await writeWhole(client, response, { keepAlive, head });
      return keepAlive;
    }
    const serve = serverOf(response);
    if (serve) {
      await writeAll(client, UPGRADED);
      await serve(client);
      return false;
    }
    // Abort the request when the client disconnects, or an endless stream would never stop.
    void watchForEnd(client, request);
    await writeResponse(client, response, { keepAlive: false, head }, (error) => {
      // The headers have been sent, so it is too late for an error response. The missing final
      // chunk tells the client that the stream was cut short.
      logger.log("debug", "a stream was cut", { error: messageOf(error) });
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
function watchForEnd(client: Duplex, request: AbortController): Promise<void> {
  const gone = () => request.abort(new FleetError("canceled", "the client is gone"));
  return client.read(new Uint8Array(1)).then(gone, gone);
}
