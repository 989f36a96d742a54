import { timeMs } from "../../model/meta.ts";
import { type EngineApi, engineFind, filtersQuery, jsonLines } from "./engine.ts";
import { type EngineEvent, engineRoot, signalOf } from "./event_stream.ts";
import type { ContainerEvents } from "./events.ts";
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

/** The exit codes of a program that obeys a signal: success, SIGINT and SIGTERM. */
const OBEDIENT_CODES: ReadonlySet<number> = new Set([0, 130, 143]);

/**
 * - `itself`: the program exited on its own.
 * - `restart`: `docker restart` or `docker stop`, so a start may follow at once.
 * - `kill`: `docker kill`.
 * - `engine`: a shutdown or a crash of the engine.
 */
export type Ending = "itself" | "restart" | "kill" | "engine";

/** What is left of a container's last run. Only the mark is sure to last. */
interface Traces {
  /** The engine marks a container on disk at any signal of a client, also at one to reload. */
  readonly isMarked: boolean;
  /** The signals that the agent has seen, and then those in the engine's history. */
  readonly signals: readonly string[];
  /** Whether the history still has the end. It has 256 events, and a health check makes three. */
  readonly hasEnd: boolean;
  /** The engine reports `docker stop` at its end, however long ago the signal was. */
  readonly hasStop: boolean;
}

/**
 * Determines what ended the container's program.
 *
 * The engine's own signals must not count as a person's. At a shutdown, it stops listening before it
 * sends them, and its history is lost. After a crash, the next engine stops the containers as
 * `docker stop` does, so only the time tells them apart: they end before {@link cleanStartMs}.
 *
 * With `restartsAlways`, any start of the engine ends a person's stop, also one with `live-restore`.
 */
export async function endedBy(
  { engine, events }: {
    readonly engine: EngineApi;
    readonly events: Pick<ContainerEvents, "signalsOf">;
  },
  container: Inspection,
  signal: AbortSignal,
  { restartsAlways = false }: { readonly restartsAlways?: boolean } = {},
): Promise<Ending> {
  const isMarked = await isMarkedStopped(engine, container.Id, signal);
  const history = await historyOfRun(engine, container.Id, signal);
  const hasEnd = history.some(({ Action }) => Action === "die");
  const ending = judge(container, {
    isMarked,
    signals: [...events.signalsOf(container.Id), ...history.flatMap((e) => signalOf(e) ?? [])],
    hasEnd,
    hasStop: history.some(({ Action }) => Action === "stop"),
  });
  if (hasEnd && ending === "itself") return ending;
  const startMs = restartsAlways && ending !== "itself"
    ? await engineBegan(engine, signal)
    : await cleanStartMs(engine, signal);
  const isOlder = startMs === undefined ? !hasEnd : timeMs(container.State.FinishedAt) <= startMs;
  return isOlder ? "engine" : ending;
}

function judge({ Config, State }: Inspection, traces: Traces): Ending {
  if (traces.hasStop) return "restart";
  const stopSignal = (Config.StopSignal ?? "").toUpperCase().replace(/^SIG/, "");
  const first = traces.signals.find((number) =>
    !NO_END.has(number) || [number, NO_END.get(number)].includes(stopSignal)
  );
  if (first !== undefined) return first === KILL ? "kill" : "restart";
  if (!traces.isMarked) return "itself";
  if (!traces.hasEnd) return "kill";
  // It was no `docker stop`, so the mark is from a reload or from `docker kill --signal`.
  const wasReloaded = traces.signals.length > 0;
  return wasReloaded || !OBEDIENT_CODES.has(State.ExitCode) ? "itself" : "kill";
}

/** The events since the container's last start that the engine still has. */
async function historyOfRun(
  engine: EngineApi,
  id: string,
  signal: AbortSignal,
): Promise<EngineEvent[]> {
  const events: EngineEvent[] = [];
  const filters = filtersQuery({
    type: ["container"],
    container: [id],
    event: ["start", "kill", "die", "stop"],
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
  return events;
}

/** The mark is in no answer of the API. The container's next start clears it. */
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
 * The time of the engine's last start that no container has outlived. At such a start, the engine
 * recreates its default network.
 */
async function cleanStartMs(engine: EngineApi, signal: AbortSignal): Promise<number | undefined> {
  const bridge = await engineFind<{ Created: string }>(engine, "/networks/bridge", signal);
  return bridge && timeMs(bridge.Created);
}

/**
 * Returns the engine's start time in milliseconds. With `live-restore` the default network is
 * older, but the engine recreates its folder for temporary files at every start.
 */
export async function engineBegan(
  engine: EngineApi,
  signal: AbortSignal,
): Promise<number | undefined> {
  const folder = await Deno.stat(`${await engineRoot(engine, signal)}/tmp`).catch(() => undefined);
  const bornMs = folder?.birthtime?.getTime() ?? 0;
  return Math.max(bornMs, await cleanStartMs(engine, signal) ?? 0) || undefined;
}

/** Remembers when the engine began, which holds until its stream of events breaks. */
export class EngineStart {
  readonly #engine: EngineApi;
  readonly #events: Pick<ContainerEvents, "breaks">;
  #known: { readonly breaks: number; readonly beganMs: number | undefined } | undefined;

  constructor(engine: EngineApi, events: Pick<ContainerEvents, "breaks">) {
    this.#engine = engine;
    this.#events = events;
  }

  /** Undefined if the engine does not tell. */
  async timeMs(signal: AbortSignal): Promise<number | undefined> {
    const { breaks } = this.#events;
    if (this.#known?.breaks === breaks) return this.#known.beganMs;
    try {
      const beganMs = await engineBegan(this.#engine, signal);
      this.#known = { breaks, beganMs };
      return beganMs;
    } catch {
      return undefined;
    }
  }
}
