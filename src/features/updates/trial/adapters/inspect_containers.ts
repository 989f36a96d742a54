/**
 * Runs on a node during a safe update, when the leader asks: it sends a test request to a port of a
 * container, and reads the end of a container's log.
 */
import net from "node:net";
import tls from "node:tls";
import { textFrom } from "@/src/adapters/docker/container_text.ts";
import { type EngineApi, engineGet } from "@/src/adapters/docker/engine.ts";
import type { Inspection, ListedContainer } from "@/src/adapters/docker/inspection.ts";
import { readLogFrames } from "@/src/base/log_frames.ts";
import type { Probe } from "../../job/model/update.ts";
import { printable } from "@/src/base/printable.ts";
import { lastWholeLines } from "@/src/model/containers/output_lines.ts";
import { once } from "node:events";
import { PROBE_PORTS } from "@/src/model/networks/probe_ports.ts";

const CONNECT_MS = 2_000;
const ANSWER_MS = 10_000;
const LOG_CHARS = 1_000;
const LOG_LINES = 10;
/** The probes of a trial can have written most of these lines. */
const READ_LINES = 300;
/** Secrets are hidden in this much of the log's end, and only that part is shown. */
const SEARCHED_CHARS = 4_096;
/**
 * A probe in an access log: a request with the user agent `fleet`, or in the common log format,
 * which names no agent. Visitors do not reach an app on trial.
 */
const PROBE_LINE = /"fleet"|"GET \S+ HTTP\/1\.1" \d{3} (-|\d+)$/;
const STATUS_BYTES = "HTTP/1.1 200".length;
/** A source port can be in use by a server of the node, or by a recent probe. */
const MAX_TRIES = 8;
const PORT_IS_TAKEN = ["EADDRINUSE", "EADDRNOTAVAIL"];

const inspect = (engine: EngineApi, id: string, signal: AbortSignal): Promise<Inspection> =>
  engineGet(engine, `/containers/${encodeURIComponent(id)}/json`, signal);

/**
 * Connects to a port of the container, and sends an HTTP request if the probe has a `Host`. Returns
 * the HTTP status, 0 for a connection without an HTTP answer, and null for no connection.
 */
export async function probe(
  engine: EngineApi,
  container: string,
  { Port: port, Host, Path = "/", Tls }: Probe,
  signal: AbortSignal,
): Promise<number | null> {
  const { NetworkSettings } = await inspect(engine, container, signal);
  const { Networks } = NetworkSettings as NonNullable<ListedContainer["NetworkSettings"]>;
  const addresses = Object.entries(Networks ?? {})
    .flatMap(([name, { IPAddress }]) => name === "host" ? "127.0.0.1" : IPAddress || []);
  // On the network `ingress`, a connection to a closed port hangs and is not refused. So all
  // addresses are tried at once.
  const socket = await firstConnection(addresses, port);
  if (!socket) return null;
  try {
    if (Host === undefined) return 0;
    const request =
      `GET ${Path} HTTP/1.1\r\nHost: ${Host}\r\nUser-Agent: fleet\r\nConnection: close\r\n\r\n`;
    // Apps sign their own certificates, and the request holds no secret, so any certificate will do.
    const channel = Tls
      ? tls.connect({ socket, servername: Host, rejectUnauthorized: false })
      : socket;
    return await statusOf(channel, request);
  } catch {
    return 0;
  } finally {
    socket.destroy();
  }
}

/** Sends the request. Returns the status of the HTTP response, or 0 if none comes in time. */
async function statusOf(socket: net.Socket, request: string): Promise<number> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, ANSWER_MS);
  let text = "";
  socket.on("data", (bytes: Uint8Array) => {
    text += new TextDecoder().decode(bytes.subarray(0, STATUS_BYTES));
    if (text.length >= STATUS_BYTES) resolve();
  });
  for (const event of ["error", "close"]) socket.on(event, () => resolve());
  socket.write(request);
  await promise;
  clearTimeout(timer);
  socket.destroy();
  return Number(/^HTTP\/1\.[01] (\d{3})/.exec(text)?.[1] ?? 0);
}

/** Connects to all addresses at once, keeps the first connection, and closes the others. */
async function firstConnection(
  addresses: readonly string[],
  port: number,
): Promise<net.Socket | undefined> {
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), CONNECT_MS);
  const attempts = addresses.map((host) => connectAsProbe(host, port, timeout.signal));
  const first = await Promise.any(attempts).catch(() => undefined);
  clearTimeout(timer);
  timeout.abort();
  for (const attempt of await Promise.allSettled(attempts)) {
    if (attempt.status === "fulfilled" && attempt.value !== first) attempt.value.destroy();
  }
  return first;
}

/** The last whole lines of a container's log, without probes and with secret values hidden. */
export async function lastLines(
  engine: EngineApi,
  id: string,
  signal: AbortSignal,
): Promise<string> {
  const container = await inspect(engine, id, signal);
  const path = `/containers/${container.Id}/logs?stdout=1&stderr=1&tail=${READ_LINES}`;
  const response = await engine.request("GET", path, { signal });
  let text = "";
  if (container.Config.Tty) text = await response.text();
  else if (response.body) {
    const decoder = new TextDecoder();
    for await (const { payload } of readLogFrames(response.body)) text += decoder.decode(payload);
  }
  const allLines = printable(text).split("\n").filter((line) => !PROBE_LINE.test(line));
  // A program that keeps crashing repeats its last line, so repetitions are dropped.
  const lines = allLines.filter((line, index) => line.trim() && line !== allLines[index - 1]);
  const shown = textFrom(container, lines.join("\n"), { maxChars: SEARCHED_CHARS, hasLines: true });
  return lastWholeLines(shown.split("\n").slice(-LOG_LINES), LOG_CHARS).join("\n");
}

let probeCount = 0;

/**
 * Opens a TCP connection from one of the source ports that a closed app still accepts.
 * @throws Error if the connection is refused, or the signal comes first
 */
async function connectAsProbe(
  host: string,
  port: number,
  signal: AbortSignal,
): Promise<net.Socket> {
  const { first, last } = PROBE_PORTS;
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    const localPort = first + probeCount++ % (last - first + 1);
    try {
      return await connect({ host, port, localPort }, signal);
    } catch (error) {
      const { code = "" } = error as { code?: string };
      // Only root may use these ports, and only root can close an app.
      if (code === "EACCES") break;
      if (!PORT_IS_TAKEN.includes(code)) throw error;
    }
  }
  return await connect({ host, port }, signal);
}

async function connect(options: net.TcpNetConnectOpts, signal: AbortSignal): Promise<net.Socket> {
  // An error without a listener would end the process. Later readers see the socket close.
  const socket = net.connect(options).on("error", () => {});
  try {
    await once(socket, "connect", { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
