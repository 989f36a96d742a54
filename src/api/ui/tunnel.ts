import type { Context } from "hono";
import type { Clock } from "../../base/clock.ts";
import { FleetError } from "../../base/errors.ts";
import type { WebSocketUpgrade } from "./terminal.ts";

/** The maximum number of concurrent tunnels. */
const MAX_TUNNELS = 512;
/** Maximum number of bytes buffered for the browser. Beyond this limit, the response is paused. */
const MAX_BUFFERED = 256 * 1024;
const BUFFERED_LOOK_MS = 20;
/**
 * How often a heartbeat is sent, so that the page notices a connection that has died without being
 * closed.
 */
const BEAT_MS = 5_000;
/** Paths whose answers can be long streams. */
const STREAMS = /^\/(live\/stream|api\/(v[\d.]+\/)?(events|(services|tasks)\/[^/?]+\/logs))(\?|$)/;
let open = 0;

/**
 * Sends the answer to a GET request over a WebSocket. Browsers open only six HTTP connections to a
 * server, for all tabs together. A followed log or the live feed would occupy one of them for as
 * long as its tab is open. WebSockets are exempt from this limit.
 *
 * The first message is `{status, type}`. Binary messages are the body, and `beat` is a heartbeat.
 * `end` comes after the last byte; if it is missing, the answer was cut off.
 */
export function openTunnel(
  c: Context,
  { path, protocol, clock, upgrade, valid, answer }: {
    readonly path: string;
    readonly protocol: string;
    readonly clock: Clock;
    readonly upgrade: WebSocketUpgrade;
    /** Called before each heartbeat to check that the user's session still exists. */
    readonly valid: () => boolean;
    readonly answer: (path: string, signal: AbortSignal) => Promise<Response>;
  },
): Response {
  if (!STREAMS.test(path)) {
    throw new FleetError(
      "invalid",
      `${path || "an empty path"} is not a stream: ask for it directly`,
    );
  }
  if (open >= MAX_TUNNELS) {
    throw new FleetError(
      "unavailable",
      `${MAX_TUNNELS} streams are open already: close some pages`,
    );
  }
  const { socket, response } = upgrade(c.req.raw, { protocol });
  open++;
  void run({ socket, clock, valid }, (signal) => answer(path, signal))
    .catch(() => {}).finally(() => open--);
  return response;
}

async function run(
  { socket, clock, valid }: {
    readonly socket: WebSocket;
    readonly clock: Clock;
    readonly valid: () => boolean;
  },
  answer: (signal: AbortSignal) => Promise<Response>,
): Promise<void> {
  const controller = new AbortController();
  const opened = Promise.withResolvers<void>();
  socket.onopen = () => opened.resolve();
  socket.onclose = socket.onerror = () => {
    opened.resolve();
    controller.abort(new Error("the page was closed"));
  };
  await opened.promise;
  const isOpen = () => socket.readyState === WebSocket.OPEN;
  let cancelBeat = () => {};
  const beat = () => {
    if (!isOpen()) return;
    if (!valid()) return socket.close(1000);
    socket.send("beat");
    cancelBeat = clock.after(BEAT_MS, beat);
  };
  try {
    const { status, headers, body } = await answer(controller.signal);
    if (!isOpen()) return void await body?.cancel();
    socket.send(JSON.stringify({ status, type: headers.get("content-type") ?? "" }));
    beat();
    const reader = body?.getReader();
    // Cancel the reader when the page is closed. Otherwise, the stream of an idle log would stay
    // open until the next line is logged.
    controller.signal.addEventListener("abort", () => void reader?.cancel().catch(() => {}));
    for (let next = await reader?.read(); next && !next.done; next = await reader?.read()) {
      if (!isOpen()) return;
      socket.send(next.value as Uint8Array<ArrayBuffer>);
      while (socket.bufferedAmount > MAX_BUFFERED && isOpen()) {
        await new Promise<void>((resolve) => clock.after(BUFFERED_LOOK_MS, resolve));
      }
    }
    if (isOpen()) socket.send("end");
  } finally {
    cancelBeat();
    controller.abort();
    if (isOpen()) socket.close(1000);
  }
}
