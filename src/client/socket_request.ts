/** Requests to a unix socket without `fetch`, which takes a short command 15 ms to load. */
import { writeAll } from "../base/duplex.ts";
import { type AnswerWithHeaders, readAnswer } from "../base/http/answer.ts";
import { encodeHead } from "../base/http/request.ts";

export interface HttpRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array<ArrayBuffer> | string;
  readonly signal?: AbortSignal;
}

const encoder = new TextEncoder();

/**
 * Sends a request on a connection of its own. The connection closes when the caller has read the
 * answer's body, or stops reading it.
 */
export async function requestOverSocket(
  socket: string,
  { method, url, headers, body = "", signal = new AbortController().signal }: HttpRequest,
): Promise<AnswerWithHeaders> {
  const { host, pathname, search } = new URL(url);
  const content = typeof body === "string" ? encoder.encode(body) : body;
  const head = encodeHead({
    method,
    target: `${pathname}${search}`,
    headers: Object.entries({
      Host: host,
      ...headers,
      ...(method !== "GET" && { "Content-Length": `${content.length}` }),
      Connection: "close",
    }),
  });
  signal.throwIfAborted();
  const connection = await Deno.connect({ transport: "unix", path: socket });
  const send = async (): Promise<void> => {
    signal.throwIfAborted();
    await writeAll(connection, head);
    await writeAll(connection, content);
  };
  // A server can refuse a request before it has read the body, so only the answer tells the result.
  send().catch(() => {});
  return await readAnswer(connection, signal, "the agent");
}
