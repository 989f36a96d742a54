import { timeMs } from "../../model/meta.ts";
import { engineFind, filtersQuery, jsonLines } from "./engine.ts";
import type { EngineApi } from "./engine.ts";
import { engineRoot } from "./event_stream.ts";
import type { EngineEvent } from "./event_stream.ts";
import type { Inspection } from "./inspection.ts";

/**
 * Signals that usually do not end a program, keyed by number. They make it reload its settings,
 * report its status or redraw. Some images still use one of them as their stop signal.
 */
const NO_END = new Map([["1", "HUP"], ["10", "USR1"], ["12", "USR2"], ["28", "WINCH"]]);

/**
 * SIGKILL's signal number. If SIGKILL is the first signal that a container receives, it came from
 * `docker kill`, because a restart would send the container's stop signal first.
 */
const KILL = "9";

/**
 * Uses the engine's event history to determine what ended the container's program:
 * - `itself`: the program exited on its own.
 * - `restart`: `docker restart` or `docker stop`, so a start may follow at once.
 * - `kill`: `docker kill`.
 * - `engine`: a shutdown or a crash of the engine.
 *
 * The engine's own signals must not count as a person's. At a shutdown, it stops listening before it
 * sends them, and its history is lost. After a crash, the next engine stops the containers as
 * `docker stop` does, so only the time tells them apart: they end before {@link engineBegan}.
 */
export async function endedBy(
  engine: EngineApi,
  { Id, Config, State }: Inspection,
  signal: AbortSignal,
): Promise<"itself" | "restart" | "kill" | "engine"> {
  const events: EngineEvent[] = [];
  const filters = filtersQuery({
    type: ["container"],
    container: [Id],
    event: ["start", "kill", "die"],
  });
  // `until` must not be in the future, or the engine would keep the stream open.
  const until = (Date.now() / 1000).toFixed(3);
  const response = await engine.request("GET", `/events?since=1&until=${until}&${filters}`, {
    signal,
    isFresh: true,
  });
  for await (const event of jsonLines(response, engine.socket)) {
    const { Action } = event as EngineEvent;
    if (Action === "start") events.length = 0;
    else events.push(event as EngineEvent);
  }
  const stopSignal = (Config.StopSignal ?? "").toUpperCase().replace(/^SIG/, "");
  const mayEnd = (number: string) =>
    !NO_END.has(number) || [number, NO_END.get(number)].includes(stopSignal);
  const [first] = events.flatMap(({ Action, Actor }) => {
    const number = Actor?.Attributes?.["signal"] ?? "";
    return Action === "kill" && mayEnd(number) ? [number] : [];
  });
  const isRemembered = events.some(({ Action }) => Action === "die");
  if (isRemembered && first === undefined) return "itself";
  const begun = await engineBegan(engine, signal);
  if (begun === undefined ? !isRemembered : timeMs(State.FinishedAt) <= begun) return "engine";
  if (isRemembered) return first === KILL ? "kill" : "restart";
  return await isMarkedStopped(engine, Id, signal) ? "kill" : "itself";
}

/**
 * The history has only 256 events, and each health check makes three. The engine's mark outlasts
 * them, but is in no answer of the API. It is a last resort, because a signal to reload also sets it.
 */
async function isMarkedStopped(
  engine: EngineApi,
  id: string,
  signal: AbortSignal,
): Promise<boolean> {
  const path = `${await engineRoot(engine, signal)}/containers/${id}/config.v2.json`;
  return await Deno.readTextFile(path)
    .then((text) => JSON.parse(text).HasBeenManuallyStopped === true).catch(() => false);
}

/**
 * Returns the engine's start time in milliseconds. The engine recreates its default network at
 * every start, so this function uses that network's creation time.
 */
export async function engineBegan(
  engine: EngineApi,
  signal: AbortSignal,
): Promise<number | undefined> {
  const bridge = await engineFind<{ Created: string }>(engine, "/networks/bridge", signal);
  return bridge && timeMs(bridge.Created);
}
