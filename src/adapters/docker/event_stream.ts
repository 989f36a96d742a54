import { pause } from "../../base/abortable.ts";
import { type EngineApi, engineGet, filtersQuery, jsonLines } from "./engine.ts";

/** The fields of an engine event that fleet reads. */
export interface EngineEvent {
  readonly Action?: string;
  readonly Actor?: {
    readonly ID?: string;
    readonly Attributes?: Readonly<Record<string, string>>;
  };
}

/** The number of the signal that a `kill` event reports. */
export const signalOf = ({ Action, Actor }: EngineEvent): string | undefined =>
  Action === "kill" ? Actor?.Attributes?.["signal"] : undefined;

/** Pause between attempts to reach the engine. */
const RECONNECT_MS = 500;

/** What is known about each engine while a stream shows that it has not restarted. */
const lives = new WeakMap<EngineApi, { root?: string }>();

/** The engine's data directory. `/info` starts programs, so its answer is kept where possible. */
export async function engineRoot(engine: EngineApi, signal: AbortSignal): Promise<string> {
  const life = lives.get(engine) ?? {};
  return life.root ??=
    (await engineGet<{ DockerRootDir: string }>(engine, "/info", signal)).DockerRootDir;
}

export interface EventListener {
  readonly onEvent: (event: EngineEvent) => void;
  /** Called when the stream opens, ends or fails, because events may have been missed. */
  readonly onGap: () => void;
  readonly onOpen?: () => void;
  /**
   * Called when the stream breaks or cannot be opened, but not when the engine closes the stream.
   */
  readonly onError?: (error: unknown) => void;
}

/**
 * Follows the engine's events that match the filters until `signal` is aborted. Opens a new stream
 * when one ends, for example because the engine restarts.
 */
export async function followEvents(
  engine: EngineApi,
  filters: Readonly<Record<string, readonly string[]>>,
  listener: EventListener,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      const query = filtersQuery(filters);
      const response = await engine.request("GET", `/events?${query}`, { signal });
      lives.set(engine, {});
      listener.onOpen?.();
      // Report a gap, because events before this stream opened were missed.
      listener.onGap();
      for await (const value of jsonLines(response, engine.socket)) {
        listener.onEvent(value as EngineEvent);
      }
    } catch (error) {
      if (signal.aborted) break;
      listener.onError?.(error);
    } finally {
      lives.delete(engine);
    }
    listener.onGap();
    await pause(RECONNECT_MS, signal);
  }
}
