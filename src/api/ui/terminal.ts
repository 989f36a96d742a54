import type { Context } from "hono";
import type { Clock } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import {
  hangUp,
  type OpenRequest,
  openShell,
  type Shell,
  type TerminalInput,
} from "../../base/http/exec.ts";
import { whileStanding } from "../access/standing.ts";
import type { Backend } from "../backend.ts";
import type { UiSession } from "./sessions.ts";
import { READ_ONLY } from "./rights.ts";

/** The platform's function that upgrades a request to a WebSocket. */
export type WebSocketUpgrade = (
  request: Request,
  options: { protocol: string },
) => { socket: WebSocket; response: Response };

/**
 * Maximum number of input messages queued for the node. Beyond this limit, the terminal is closed.
 */
const MAX_WAITING = 1_024;
/**
 * Maximum number of bytes buffered for the browser. Beyond this limit, the command's output is
 * paused.
 */
const MAX_BUFFERED = 1024 * 1024;
const BUFFERED_LOOK_MS = 20;
const MAX_TERMINALS = 64;
const HANG_UP_MS = 30_000;
let open = 0;

/**
 * Opens a terminal in a task's container on any node. Binary messages carry bytes in both
 * directions. The browser sends a text message, `[columns, rows]`, to resize the terminal. The
 * server sends a text message to say why the terminal ended.
 */
export function openTerminal(
  c: Context,
  { backend, session, clock, isStanding, upgrade }: {
    backend: Backend;
    session: UiSession;
    clock: Clock;
    isStanding: () => boolean | Promise<boolean>;
    upgrade: WebSocketUpgrade;
  },
): Response {
  if (session.role !== "operator") {
    throw new FleetError("forbidden", READ_ONLY);
  }
  // A web page cannot set headers on a WebSocket, so it sends the CSRF token in the protocol name.
  const protocol = `fleet.${session.csrf}`;
  if (c.req.header("sec-websocket-protocol") !== protocol) {
    throw new FleetError("forbidden", "this request does not come from the dashboard's own page");
  }
  if (open >= MAX_TERMINALS) {
    throw new FleetError("unavailable", `${MAX_TERMINALS} terminals are open already`);
  }
  const { socket, response } = upgrade(c.req.raw, { protocol });
  open++;
  const ended = new AbortController();
  const stop = whileStanding(
    clock,
    isStanding,
    () => ended.abort(new Error("your session has ended: log in again")),
  );
  // `run` writes the audit log entry before it passes on any input.
  void run(backend, c.req.param("task")!, { socket, ended: ended.signal })
    .catch(() => {}).finally(() => {
      stop();
      open--;
    });
  return response;
}

async function run(
  backend: Backend,
  taskId: string,
  { socket, ended }: { readonly socket: WebSocket; readonly ended: AbortSignal },
): Promise<void> {
  const controller = new AbortController();
  ended.addEventListener("abort", () => controller.abort(ended.reason), { once: true });
  const input = new InputQueue();
  const opened = Promise.withResolvers<void>();
  socket.binaryType = "arraybuffer";
  socket.onopen = () => opened.resolve();
  socket.onmessage = ({ data }) => {
    const message = decodeMessage(data);
    if (!message || !input.push(message)) controller.abort(new Error("too much input"));
  };
  socket.onclose = socket.onerror = () => {
    opened.resolve();
    input.end();
    controller.abort(new Error("the page was closed"));
  };
  await opened.promise;
  const requests = (signal: AbortSignal): OpenRequest => (method, path, headers) =>
    backend.exchange({ taskId, method, path, headers }, signal);
  let said = "the command has ended";
  let shell: Shell | undefined;
  try {
    const { signal } = controller;
    await backend.call("terminal.open", { id: taskId, command: "sh" }, signal);
    shell = await openShell(requests(signal), input, signal);
    for await (const chunk of shell.output) {
      if (socket.readyState !== WebSocket.OPEN) break;
      socket.send(chunk as Uint8Array<ArrayBuffer>);
      while (socket.bufferedAmount > MAX_BUFFERED && socket.readyState === WebSocket.OPEN) {
        await new Promise((resolve) => setTimeout(resolve, BUFFERED_LOOK_MS));
      }
    }
  } catch (error) {
    said = messageOf(error);
  } finally {
    input.end();
    controller.abort();
    if (socket.readyState === WebSocket.OPEN) {
      socket.send(said);
      socket.close(1000);
    }
  }
  const pid = shell?.pid();
  if (pid === undefined) return;
  const signal = AbortSignal.timeout(HANG_UP_MS);
  await hangUp(requests(signal), pid, signal);
}

function decodeMessage(data: unknown): TerminalInput | undefined {
  if (data instanceof ArrayBuffer) return { data: new Uint8Array(data) };
  try {
    const [columns, rows] = JSON.parse(String(data)) as unknown[];
    const sane = (n: unknown): n is number =>
      Number.isInteger(n) && Number(n) > 0 && Number(n) < 2_000;
    return sane(columns) && sane(rows) ? { columns, rows } : undefined;
  } catch {
    return undefined;
  }
}

/** Keystrokes and window size changes that have not been sent to the node yet. */
class InputQueue implements AsyncIterable<TerminalInput> {
  readonly #items: TerminalInput[] = [];
  #wake: () => void = () => {};
  #ended = false;

  push(item: TerminalInput): boolean {
    if (this.#items.length >= MAX_WAITING) return false;
    this.#items.push(item);
    this.#wake();
    return true;
  }

  end(): void {
    this.#ended = true;
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncIterator<TerminalInput> {
    for (;;) {
      const item = this.#items.shift();
      if (item) yield item;
      else if (this.#ended) return;
      else await new Promise<void>((resolve) => this.#wake = resolve);
    }
  }
}
