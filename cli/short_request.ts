import { close, writeAll } from "../src/base/duplex.ts";
import { readAnswer, textOf } from "../src/base/http/answer.ts";
import { FleetError } from "../src/base/errors.ts";

export interface ShortRequest {
  readonly method: string;
  readonly path: string;
  /** Sent as JSON. */
  readonly body?: unknown;
  readonly signal?: AbortSignal;
}

export interface ShortAnswer {
  readonly status: number;
  readonly header: (name: string) => string | undefined;
  readonly text: string;
}

/** Paths that need no escaping in a URL. */
const PLAIN_PATH = /^(?!.*\/\.)\/[\w./~%!$&'()*+,;=:@?-]*$/;
const encoder = new TextEncoder();

/**
 * Sends a request to a unix socket on a new connection, without the built-in `fetch`. Merely
 * loading `fetch` takes longer than a whole request through this function, and most commands send
 * only one or two requests.
 * @throws the connection's error
 */
export async function sendShort(socket: string, request: ShortRequest): Promise<ShortAnswer> {
  const { method, path, body, signal = new AbortController().signal } = request;
  signal.throwIfAborted();
  const content = body === undefined ? undefined : encoder.encode(JSON.stringify(body));
  const head = [
    `${method} ${PLAIN_PATH.test(path) ? path : encoded(path)} HTTP/1.1`,
    "Host: 127.0.0.1",
    "Accept: */*",
    "Connection: close",
    ...(content ? ["Content-Type: application/json"] : []),
    ...(content || method !== "GET" ? [`Content-Length: ${content?.length ?? 0}`] : []),
  ];
  const connection = await Deno.connect({ transport: "unix", path: socket });
  // Ignore a failed write: an agent that refuses a long body answers before it has read everything.
  const sent = writeAll(connection, encoder.encode(`${head.join("\r\n")}\r\n\r\n`))
    .then(() => content && writeAll(connection, content))
    .catch(() => {});
  try {
    const answer = await readAnswer(connection, signal);
    const text = await textOf(answer, Infinity);
    return { status: answer.status, header: answer.header, text };
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    // Replace the error: its message blames a node or its Docker Engine, but here the agent closed
    // the connection.
    throw new Error("the connection ended before the answer did");
  } finally {
    close(connection);
    await sent;
  }
}

function encoded(path: string): string {
  const { pathname, search } = new URL(`http://127.0.0.1${path}`);
  return pathname + search;
}
