import { close, type Duplex, writeAll } from "../duplex.ts";
import { FleetError } from "../errors.ts";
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

/**
 * Runs a command with a terminal inside a container, and returns the terminal's output. The
 * connection that starts the command stays open and carries the terminal's input and output.
 * @throws FleetError invalid if the command is empty, unavailable with the engine's error message
 */
export async function runInTerminal(
  open: OpenRequest,
  command: string,
  input: AsyncIterable<TerminalInput>,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const settings = {
    AttachStdin: true,
    AttachStdout: true,
    AttachStderr: true,
    Tty: true,
    Env: ["TERM=xterm-256color"],
    Cmd: words(command),
  };
  const created = await createExec(open, JSON.stringify(settings), signal);
  const id = field(created.text, "Id");
  if (created.status !== 201 || id === undefined) throw refused(created.text);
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
  void typeInto(connection, resize, input).catch(() => {});
  return answer.body;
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

/**
 * Splits a command line at spaces. There is no quoting: for complex commands, users can start a
 * shell.
 */
function words(command: string): string[] {
  const found = command.split(/\s+/).filter(Boolean);
  if (found.length === 0) throw new FleetError("invalid", "a terminal needs a command");
  return found;
}

function refused(text: string): FleetError {
  const reason = field(text, "message") ?? text.trim();
  return new FleetError("unavailable", `the engine refused the terminal: ${reason}`);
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
