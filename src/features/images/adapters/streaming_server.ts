import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { pipeline } from "node:stream/promises";

/** Beyond this many connections of other users, a new one replaces the oldest. */
const MAX_STRANGERS = 16;
/** Enough to send a request and read its refusal. */
const STRANGER_STAY_MS = 2_000;

/** Size of the buffer through which a response body is sent. */
const SEND_BYTES = 1024 * 1024;

/** Answers a request. `client` is the other end of the request's connection. */
export type StreamingHandler = (
  request: Request,
  client: { readonly hostname: string; readonly port: number },
) => Response | Promise<Response>;

/** Decides once for each connection whether its client may use the server. */
interface Door {
  admits(client: Parameters<StreamingHandler>[1]): boolean;
  readonly refuse: () => Response;
}

export interface StreamingServer {
  /** Stops listening and cancels all transfers. */
  close(): Promise<void>;
}

/**
 * Serves HTTP, and reads a request's body only as fast as the handler consumes it.
 *
 * `Deno.serve` is not used, because it applies no backpressure to a chunked body. With a sender
 * that is faster than the disk, its buffer would grow without limit, and it would copy the whole
 * buffer for each chunk.
 * @throws Error if the address cannot be used
 */
export async function serveStreaming(
  hostname: string,
  port: number,
  handler: StreamingHandler,
  door?: Door,
): Promise<StreamingServer> {
  const admitted = new WeakSet<Socket>();
  const strangers = new Strangers();
  // No time limits: a layer can take hours, and engines reuse idle connections for uploads.
  const server = createServer({ requestTimeout: 0, keepAliveTimeout: 0 }, (incoming, outgoing) => {
    const respond = !door || admitted.has(incoming.socket) ? handler : door.refuse;
    // On failure, drop the connection: it is the only way to tell the client that the response is
    // incomplete.
    answer(incoming, outgoing, respond).catch(() => outgoing.destroy());
  });
  server.on("connection", (socket: Socket) => {
    const client = { hostname: socket.remoteAddress ?? "", port: socket.remotePort ?? 0 };
    try {
      if (!door || door.admits(client)) admitted.add(socket);
      else strangers.add(socket);
    } catch {
      socket.destroy();
    }
  });
  await new Promise<void>((resolve, reject) => {
    server.on("error", reject).listen(port, hostname, resolve);
  });
  return {
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

async function answer(
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  handler: StreamingHandler,
): Promise<void> {
  const ended = new AbortController();
  outgoing.once("close", () => ended.abort());
  const { remoteAddress: hostname = "", remotePort: port = 0 } = incoming.socket;
  const response = await handler(requestOf(incoming, ended.signal), { hostname, port });
  // Drain any unread part of the request body, because some clients read the response only after
  // they have sent the whole request.
  incoming.resume();
  outgoing.statusCode = response.status;
  for (const [name, value] of response.headers) outgoing.setHeader(name, value);
  if (!response.body) return void outgoing.end();
  const reader = byteReader(response.body);
  if (reader) await send(reader, outgoing, ended.signal);
  else await pipeline(response.body.values(), outgoing);
}

/** A reader that fills the caller's buffer; undefined if the body is not a byte stream. */
function byteReader(body: ReadableStream<Uint8Array>): ReadableStreamBYOBReader | undefined {
  try {
    return body.getReader({ mode: "byob" });
  } catch {
    return undefined;
  }
}

/** Sends a response body, reusing one buffer. A new buffer per chunk would double the CPU time. */
async function send(
  reader: ReadableStreamBYOBReader,
  outgoing: ServerResponse,
  ended: AbortSignal,
): Promise<void> {
  let written = Promise.withResolvers<void>();
  // Stop waiting for a write if the client disconnects, because the write's callback is then never
  // called.
  ended.addEventListener("abort", () => written.resolve());
  let buffer = new Uint8Array(SEND_BYTES);
  try {
    while (!ended.aborted) {
      const { done, value } = await reader.read(buffer);
      if (ended.aborted) return;
      if (done) return void outgoing.end();
      written = Promise.withResolvers<void>();
      outgoing.write(value, () => written.resolve());
      await written.promise;
      buffer = new Uint8Array(value.buffer);
    }
  } finally {
    await reader.cancel();
  }
}

function requestOf(incoming: IncomingMessage, signal: AbortSignal): Request {
  const { method = "GET", url = "/", rawHeaders } = incoming;
  const headers = new Headers();
  for (let i = 0; i < rawHeaders.length; i += 2) headers.append(rawHeaders[i]!, rawHeaders[i + 1]!);
  // Keep the connection open if the handler stops reading the body, so that the client can still
  // receive the error response.
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield* incoming.iterator({ destroyOnReturn: false });
  }
  const body = method === "GET" || method === "HEAD" ? null : ReadableStream.from(pieces());
  return new Request(new URL(url, "http://localhost"), { method, headers, body, signal });
}

/** Bounds the number and the duration of connections that can only get a refusal. */
class Strangers {
  readonly #open = new Set<Socket>();

  add(socket: Socket): void {
    const timer = setTimeout(() => socket.destroy(), STRANGER_STAY_MS);
    socket.once("close", () => {
      clearTimeout(timer);
      this.#open.delete(socket);
    });
    this.#open.add(socket);
    if (this.#open.size <= MAX_STRANGERS) return;
    const [oldest] = this.#open;
    this.#open.delete(oldest!);
    oldest!.destroy();
  }
}
