/**
 * Speaks with managers and nodes of fleet 0.1 while a cluster is upgraded. That version sends
 * some responses as JSON messages: the status and content type, then the body in base64.
 */
import type { Duplex } from "../../base/duplex.ts";
import { FleetError } from "../../base/errors.ts";
import { answerConnection, type HttpAnswer, readAnswer } from "../../base/http/answer.ts";
import { runInTerminal, type TerminalInput } from "../../base/http/exec.ts";
import type { ExchangeMessage, ExchangeRequest } from "../../model/calls/exchange.ts";
import type { RpcStream } from "../../model/calls/rpc.ts";

/** Size limit of one message; longer data is split. */
const PIECE_BYTES = 32 * 1024;
/** Paths for which 0.1 nodes must not get the `exchange` field (the method and headers). */
const WITHOUT_HEAD = /^(logs|json|top|stats)(\?|$)/;

/**
 * Copies the method and headers into `exchange`, the field where 0.1 nodes expect them. The field
 * is omitted for requests that 0.1 nodes can only answer in the old format (see {@link oldAnswer}).
 */
export function forOldNodes(request: ExchangeRequest): Pick<ExchangeMessage, "exchange"> {
  const { taskId, path, method, headers } = request;
  return taskId === "" || WITHOUT_HEAD.test(path) ? {} : { exchange: { method, headers } };
}

/**
 * Wraps the response of a fleet 0.1 node as a connection. `first` is the response's first message.
 * Returns undefined if that message is not in the 0.1 format.
 * @param onClose called when the connection is closed
 */
export function oldAnswer(
  first: unknown,
  messages: AsyncIterator<unknown>,
  onClose: () => void,
): Duplex | undefined {
  const { status, contentType } = first as { status?: unknown; contentType?: unknown };
  if (typeof status !== "number" || typeof contentType !== "string") return undefined;
  const connection = answerConnection({ status, contentType, body: pieces(messages) });
  const close = () => {
    connection.close();
    onClose();
  };
  return { ...connection, close };
}

async function* pieces(messages: AsyncIterator<unknown>): AsyncGenerator<Uint8Array> {
  for (;;) {
    const next = await messages.next();
    if (next.done) return;
    const { data } = next.value as { data?: unknown };
    if (typeof data !== "string") throw new FleetError("invalid", "a piece without data");
    yield Uint8Array.fromBase64(data);
  }
}

/**
 * Handles a request from a fleet 0.1 manager. Such a request carries no method or headers. The path
 * `exec?command=sh` opens a terminal, and any other path is treated as a GET.
 */
export async function answerOldManager(
  stream: RpcStream,
  path: string,
  connect: (
    request: Pick<ExchangeRequest, "method" | "path" | "headers">,
  ) => Promise<Duplex>,
): Promise<void> {
  if (!path.startsWith("exec?")) {
    const connection = await connect({ method: "GET", path, headers: [] });
    return await sendAnswer(stream, await readAnswer(connection, stream.signal));
  }
  const command = new URLSearchParams(path.slice("exec?".length)).get("command") || "sh";
  const body = await runInTerminal(
    (method, target, headers) => connect({ method, path: target, headers }),
    command,
    typed(stream),
    stream.signal,
  );
  const contentType = "application/vnd.docker.raw-stream";
  await sendAnswer(stream, { status: 200, contentType, body });
}

async function sendAnswer(
  stream: RpcStream,
  { status, contentType, body }: HttpAnswer,
): Promise<void> {
  await stream.send({ status, contentType });
  for await (const chunk of body) {
    for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
      await stream.send({ data: chunk.subarray(at, at + PIECE_BYTES).toBase64() });
    }
  }
  await stream.end();
}

async function* typed(stream: RpcStream): AsyncGenerator<TerminalInput> {
  for await (const message of stream) {
    const { data, columns, rows } = message as Partial<
      Record<"data" | "columns" | "rows", unknown>
    >;
    if (typeof data === "string") yield { data: Uint8Array.fromBase64(data) };
    else if (Number.isInteger(columns) && Number.isInteger(rows)) {
      yield { columns: Number(columns), rows: Number(rows) };
    } else throw new FleetError("invalid", "what was typed cannot be read");
  }
}
