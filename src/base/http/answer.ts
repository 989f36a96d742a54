import { close, type Duplex } from "../duplex.ts";
import { FleetError } from "../errors.ts";
import { readText } from "../read_text.ts";
import { Dechunker } from "./chunks.ts";
import { type Head, header, readAnswerHead } from "./head.ts";

export interface HttpAnswer {
  readonly status: number;
  readonly contentType: string;
  /** The body, without the framing of a chunked encoding. */
  readonly body: AsyncIterable<Uint8Array>;
}

export interface AnswerWithHeaders extends HttpAnswer, Pick<Head, "headers"> {}

const READ_BYTES = 64 * 1024;
const encoder = new TextEncoder();

/**
 * Reads the HTTP response on a connection that carries a single request. The connection closes when
 * the body ends, when the caller stops reading the body, or when `signal` is aborted.
 *
 * This is faster than `fetch` for logs. The engine sends each log line as a separate chunk, and
 * `fetch` delivers chunks one by one, at about 20 µs each. This function joins the chunks that
 * arrive together.
 * @throws FleetError unavailable for an answer that is malformed or incomplete
 */
export async function readAnswer(
  connection: Duplex,
  signal: AbortSignal,
  peer = "the node or its Docker Engine",
): Promise<AnswerWithHeaders> {
  const cut = () => new FleetError("unavailable", `${peer} went away before its answer ended`);
  const end = () => close(connection);
  signal.addEventListener("abort", end, { once: true });
  const over = () => {
    signal.removeEventListener("abort", end);
    end();
  };
  try {
    signal.throwIfAborted();
    const head = await readAnswerHead(connection);
    if (!head) throw cut();
    const length = /chunked$/i.test(header(head, "transfer-encoding") ?? "")
      ? "chunked"
      : Number(header(head, "content-length") ?? Infinity);
    return {
      status: head.status,
      contentType: header(head, "content-type") ?? "",
      headers: head.headers,
      body: bodyOf(connection, head.rest, length, { over, signal, cut }),
    };
  } catch (error) {
    over();
    signal.throwIfAborted();
    throw error instanceof FleetError ? error : cut();
  }
}

async function* bodyOf(
  connection: Duplex,
  rest: Uint8Array,
  length: number | "chunked",
  { over, signal, cut }: { over: () => void; signal: AbortSignal; cut: () => Error },
): AsyncGenerator<Uint8Array> {
  const chunks = length === "chunked" ? new Dechunker() : undefined;
  let left = length === "chunked" ? Infinity : length;
  try {
    const buffer = new Uint8Array(READ_BYTES);
    for (let bytes: Uint8Array = rest;;) {
      const data = chunks?.take(bytes) ?? bytes.slice(0, left);
      left -= data.length;
      if (data.length > 0) yield data;
      if (chunks?.over || left === 0) return;
      const count = await connection.read(buffer);
      if (count === null) {
        // Without chunks or a length, the answer ends when the connection closes.
        if (!chunks && left === Infinity) return;
        throw cut();
      }
      bytes = buffer.subarray(0, count);
    }
  } catch (error) {
    signal.throwIfAborted();
    throw error instanceof FleetError ? error : cut();
  } finally {
    over();
  }
}

/** The whole body as text. @throws FleetError invalid when the body exceeds `maxBytes` */
export async function textOf({ body }: HttpAnswer, maxBytes: number): Promise<string> {
  return await readText(body, {
    maxBytes,
    tooLong: () => new FleetError("invalid", "the node's answer is too long"),
  });
}

/**
 * Serializes an answer as a fake connection that {@link readAnswer} can read. Writes to the
 * connection are discarded.
 */
export function answerConnection({ status, contentType, body }: HttpAnswer): Duplex {
  const pieces = body[Symbol.asyncIterator]();
  let rest: Uint8Array = encoder.encode(
    `HTTP/1.1 ${status} Status\r\ncontent-type: ${contentType}\r\nconnection: close\r\n\r\n`,
  );
  return {
    async read(buffer) {
      while (rest.length === 0) {
        const next = await pieces.next();
        if (next.done) return null;
        rest = next.value;
      }
      const count = Math.min(buffer.length, rest.length);
      buffer.set(rest.subarray(0, count));
      rest = rest.subarray(count);
      return count;
    },
    write: (bytes) => Promise.resolve(bytes.length),
    closeWrite: () => Promise.resolve(),
    close: () => void pieces.return?.().catch(() => {}),
  };
}
