import { close, type Duplex, writeAll } from "../duplex.ts";
import { FleetError, withCause } from "../errors.ts";
import { parseJson } from "../parse_json.ts";
import { type HttpAnswer, readAnswer, textOf } from "./answer.ts";

export type HttpHeaders = readonly (readonly [string, string])[];

/**
 * Sends the head of a request about one container to the container's engine, such as `POST exec` or
 * `POST exec/<id>/start`. The caller writes the request's body to the returned connection.
 */
export type OpenRequest = (method: string, path: string, headers: HttpHeaders) => Promise<Duplex>;

/** Input for a terminal: keystrokes, or a new window size. */
export type TerminalInput =
  | { readonly data: Uint8Array }
  | { readonly columns: number; readonly rows: number };

/** Maximum size of the engine's response, which only contains an exec id or an error message. */
const MAX_ANSWER_BYTES = 64 * 1024;

/**
 * Creates an exec instance in a container. `body` is the JSON request body that Docker's API
 * expects.
 */
export async function createExec(
  open: OpenRequest,
  body: string,
  signal: AbortSignal,
): Promise<{ readonly status: number; readonly text: string }> {
  const { answer } = await post(open, "exec", body, { signal });
  return { status: answer.status, text: await textOf(answer, MAX_ANSWER_BYTES) };
}

/** A shell with a terminal inside a container. */
export interface Shell {
  readonly output: AsyncIterable<Uint8Array>;
  /** Its process id inside the container. Undefined if it has not started, or has ended. */
  pid(): number | undefined;
}

/**
 * Starts `sh` with a terminal. The connection that starts it stays open, and carries the terminal's
 * input and output.
 * @throws FleetError unavailable with the engine's error message
 */
export async function openShell(
  open: OpenRequest,
  input: AsyncIterable<TerminalInput>,
  signal: AbortSignal,
): Promise<Shell> {
  const id = await newExec(open, {
    AttachStdin: true,
    AttachStdout: true,
    AttachStderr: true,
    Tty: true,
    Env: ["TERM=xterm-256color"],
    // The engine tells only the process id on the host.
    Cmd: ["sh", "-c", "echo $$; exec sh"],
  }, signal);
  const start = JSON.stringify({ Detach: false, Tty: true });
  const { connection, answer } = await post(open, `exec/${id}/start`, start, {
    signal,
    headers: [["upgrade", "tcp"]],
  });
  if (answer.status !== 101 && answer.status !== 200) {
    throw refused(await textOf(answer, MAX_ANSWER_BYTES));
  }
  const resize = async (rows: number, columns: number) => {
    const query = `h=${rows}&w=${columns}`;
    const resized = await open("POST", `exec/${id}/resize?${query}`, [["content-length", "0"]]);
    await textOf(await readAnswer(resized, signal), MAX_ANSWER_BYTES);
  };
  const chunks = answer.body[Symbol.asyncIterator]();
  // No input is sent before the first line, because the terminal would echo it.
  const { pid, rest } = await readPid(chunks);
  void typeInto(connection, resize, input).catch(() => {});
  let hasEnded = false;
  async function* output(): AsyncGenerator<Uint8Array> {
    yield rest;
    yield* { [Symbol.asyncIterator]: () => chunks };
    hasEnded = !signal.aborted;
  }
  return { output: output(), pid: () => hasEnded ? undefined : pid };
}

/** Takes the process id from the start of the output. Any other text is the engine's error. */
async function readPid(
  chunks: AsyncIterator<Uint8Array>,
): Promise<{ readonly pid?: number; readonly rest: Uint8Array }> {
  let read = new Uint8Array();
  for (;;) {
    const { done, value } = await chunks.next();
    if (done) return { rest: read };
    read = Uint8Array.from([...read, ...value]);
    const text = new TextDecoder().decode(read);
    const line = /^(\d+)\r?\n/.exec(text);
    if (line) return { pid: Number(line[1]), rest: read.slice(line[0].length) };
    if (!/^\d{0,10}\r?$/.test(text)) return { rest: read };
  }
}

/**
 * Ends a shell and its foreground command, as the end of an SSH connection does. The engine leaves
 * both running when their connection closes.
 * @throws FleetError unavailable
 */
export async function hangUp(open: OpenRequest, pid: number, signal: AbortSignal): Promise<void> {
  const id = await newExec(open, { Cmd: ["sh", "-c", `kill -HUP ${pid}`] }, signal);
  const { answer } = await post(open, `exec/${id}/start`, '{"Detach":true}', { signal });
  const text = await textOf(answer, MAX_ANSWER_BYTES);
  if (answer.status !== 200) throw refused(text);
}

/** Returns the id of a new exec instance. */
async function newExec(open: OpenRequest, settings: object, signal: AbortSignal): Promise<string> {
  const created = await createExec(open, JSON.stringify(settings), signal);
  const id = field(created.text, "Id");
  if (created.status !== 201 || id === undefined) throw refused(created.text);
  return id;
}

async function post(
  open: OpenRequest,
  path: string,
  body: string,
  { signal, headers = [] }: { signal: AbortSignal; headers?: HttpHeaders },
): Promise<{ connection: Duplex; answer: HttpAnswer }> {
  const bytes = new TextEncoder().encode(body);
  const connection = await open("POST", path, [
    ["content-type", "application/json"],
    ["content-length", `${bytes.length}`],
    ...headers,
  ]);
  try {
    await writeAll(connection, bytes);
  } catch (error) {
    close(connection);
    throw error;
  }
  return { connection, answer: await readAnswer(connection, signal) };
}

async function typeInto(
  connection: Duplex,
  resize: (rows: number, columns: number) => Promise<void>,
  input: AsyncIterable<TerminalInput>,
): Promise<void> {
  try {
    for await (const item of input) {
      if ("data" in item) await writeAll(connection, item.data);
      // Ignore a failed resize: a terminal of the wrong size can still be used.
      else await resize(item.rows, item.columns).catch(() => {});
    }
  } finally {
    close(connection);
  }
}

function refused(text: string): FleetError {
  const reason = field(text, "message") ?? text.trim();
  return new FleetError("unavailable", withCause("the engine refused the terminal", reason));
}

/** A text field of a JSON answer; undefined if the field is missing or the answer is not JSON. */
function field(text: string, name: string): string | undefined {
  try {
    const value = (parseJson(text) as Readonly<Record<string, unknown>>)[name];
    return typeof value === "string" ? value : undefined;
  } catch {
    return undefined;
  }
}
