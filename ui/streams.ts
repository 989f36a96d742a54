import { ApiFailure, currentSession, failureOf, get } from "./api.ts";
import { SilenceTimer } from "./silence.ts";

/**
 * The connection is considered lost after this long without a message. The agent sends a heartbeat
 * every 5 s.
 */
const SILENCE_MS = 12_000;
/**
 * How long the page waits for an answer over a WebSocket before it falls back to HTTP. Some proxies
 * leave a WebSocket hanging.
 */
const OPEN_MS = 4_000;
/** Initial delay before a stream reconnects. It backs off up to `MAX_RETRY_MS`. */
const RETRY_MS = 1_000;
const MAX_RETRY_MS = 5_000;

/**
 * Sends a GET request whose response may stream for hours. The response is delivered over a
 * WebSocket, because browsers allow only six HTTP connections per server across all tabs. Falls
 * back to HTTP if no response arrives over the WebSocket, as happens behind some proxies.
 * @throws ApiFailure
 */
export async function getStream(path: string, signal: AbortSignal): Promise<Response> {
  const response = await overSocket(path, signal);
  if (!response) return await get(path, signal);
  if (!response.ok) throw await failureOf(response);
  return response;
}

/**
 * Sends the request over a WebSocket. Returns undefined if the connection fails before the response
 * begins.
 */
function overSocket(path: string, signal: AbortSignal): Promise<Response | undefined> {
  const scheme = location.protocol === "https:" ? "wss" : "ws";
  const socket = new WebSocket(
    `${scheme}://${location.host}/live/tunnel?path=${encodeURIComponent(path)}`,
    `fleet.${currentSession()?.csrf}`,
  );
  socket.binaryType = "arraybuffer";
  const { promise, resolve, reject } = Promise.withResolvers<Response | undefined>();
  let out!: ReadableStreamDefaultController<Uint8Array>;
  let begun = false;
  const silent = () => fail(new Error("the agent does not answer"));
  let timer = new SilenceTimer(OPEN_MS, silent);
  const leave = () => {
    timer.stop();
    signal.removeEventListener("abort", onAbort);
    socket.onmessage = socket.onclose = null;
    socket.close();
  };
  const fail = (reason: unknown) => {
    leave();
    if (begun) out.error(reason);
    else if (signal.aborted) reject(reason);
    else resolve(undefined);
  };
  const onAbort = () => fail(signal.reason);
  const body = new ReadableStream<Uint8Array>({ start: (it) => void (out = it), cancel: leave });
  signal.addEventListener("abort", onAbort, { once: true });
  socket.onclose = () => fail(new Error("the connection was cut"));
  socket.onmessage = ({ data }) => {
    timer.heard();
    if (typeof data !== "string") return out.enqueue(new Uint8Array(data as ArrayBuffer));
    if (data === "beat") return;
    if (data === "end") {
      leave();
      return out.close();
    }
    const { status, type } = JSON.parse(data) as { status: number; type: string };
    begun = true;
    timer.stop();
    timer = new SilenceTimer(SILENCE_MS, silent);
    resolve(new Response(body, { status, headers: { "content-type": type } }));
  };
  return promise;
}

/** The state of a stream that reconnects automatically. */
export type Following =
  | { readonly kind: "reading" | "lost" | "over" }
  | { readonly kind: "failed"; readonly message: string };

/**
 * Calls `read`, and retries after a lost connection or a 5xx response. Stops when the stream ends
 * normally, when the agent refuses the stream, or when the returned function is called. `read` must
 * call `heard` as soon as the agent has responded.
 */
export function keepReading(
  read: (signal: AbortSignal, heard: () => void) => Promise<void>,
  set: (state: Following) => void,
): () => void {
  const controller = new AbortController();
  const { signal } = controller;
  let waitMs = RETRY_MS;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const heard = () => {
    waitMs = RETRY_MS;
    if (!signal.aborted) set({ kind: "reading" });
  };
  const run = () =>
    read(signal, heard).then(
      () => signal.aborted || set({ kind: "over" }),
      (error) => {
        if (signal.aborted) return;
        if (error instanceof ApiFailure && error.status < 500) {
          return set({ kind: "failed", message: error.message });
        }
        set({ kind: "lost" });
        timer = setTimeout(run, waitMs);
        waitMs = Math.min(MAX_RETRY_MS, waitMs * 1.5);
      },
    );
  void run();
  return () => {
    clearTimeout(timer);
    controller.abort();
  };
}
