import { close, type Duplex, writeAll } from "../../base/duplex.ts";
import { FleetError } from "../../base/errors.ts";
import { readAnswer, textOf } from "../../base/http/answer.ts";
import { encodeHead } from "../../base/http/request.ts";
import { allowedRequest, type ExchangeRequest } from "../../model/calls/exchange.ts";

/**
 * The headers that are forwarded, because they determine how the request body and the response are
 * read. All others are dropped.
 */
const HEADERS = ["content-type", "content-length", "transfer-encoding", "upgrade", "accept"];
const VALUE = /^[ -~]*$/;
const MAX_INSPECTION_BYTES = 4 * 1024 * 1024;

/** Opens a new connection to this node's engine. @throws FleetError unavailable */
export type DialEngine = () => Promise<Duplex>;

/**
 * Starts an HTTP request about `container` by sending the request line and headers to the engine.
 * Returns the connection, which carries the request body and the response. Only allowed paths and
 * headers are sent, so a caller cannot reach any other container.
 * @throws FleetError forbidden, not-found, unavailable
 */
export async function requestEngine(
  dial: DialEngine,
  container: string,
  request: Pick<ExchangeRequest, "method" | "path" | "headers">,
  signal: AbortSignal,
): Promise<Duplex> {
  const { method, path, headers } = request;
  const allowed = allowedRequest(request);
  if (!allowed) {
    throw new FleetError("forbidden", `"${method} ${path}" is not a request that a node answers`);
  }
  const { exec } = allowed;
  if (exec !== undefined) await assertRunsIn(container, exec, dial, signal);
  const target = exec === undefined ? `/containers/${container}/${path}` : `/${path}`;
  return await sendHead(dial, requestHead({ method, path: target, headers }));
}

async function sendHead(dial: DialEngine, head: Uint8Array): Promise<Duplex> {
  const engine = await dial();
  try {
    await writeAll(engine, head);
    return engine;
  } catch (error) {
    close(engine);
    throw error;
  }
}

function requestHead(
  { method, path, headers }: Pick<ExchangeRequest, "method" | "path" | "headers">,
): Uint8Array {
  const sent: [string, string][] = [["host", "docker"]];
  for (const [name, value] of headers) {
    if (!HEADERS.includes(name)) continue;
    if (!VALUE.test(value)) throw new FleetError("forbidden", `header ${name} is malformed`);
    sent.push([name, value]);
  }
  const upgrade = headers.some(([name]) => name === "upgrade");
  // Always send "Connection: close". The engine then closes the connection after responding, unless
  // the response switches protocols. Without the header, the engine would read any further bytes as
  // a second request, which would bypass our checks.
  sent.push(["connection", upgrade ? "Upgrade, close" : "close"]);
  return encodeHead({ method, target: path, headers: sent });
}

/** @throws FleetError not-found when the exec instance belongs to another container */
async function assertRunsIn(
  container: string,
  exec: string,
  dial: DialEngine,
  signal: AbortSignal,
): Promise<void> {
  const head = requestHead({ method: "GET", path: `/exec/${exec}/json`, headers: [] });
  const answer = await readAnswer(await sendHead(dial, head), signal);
  const text = await textOf(answer, MAX_INSPECTION_BYTES);
  const known = answer.status === 200
    ? (JSON.parse(text) as { ContainerID?: string }).ContainerID
    : undefined;
  if (known !== container) {
    throw new FleetError("not-found", `No such exec instance: ${exec}`);
  }
}
