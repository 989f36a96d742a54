/** Finds an engine that takes requests without answering them. */
import type { Clock } from "../../base/clock.ts";
import type { Freeze } from "../../model/nodes/node_health.ts";
import { type EngineApi, engineCall } from "../docker/engine.ts";

const PING_WITHIN_MS = 10_000;
/** A busy machine must not get the advice to restart its engine. */
const ANSWER_WITHIN_MS = 20_000;
/** These take the locks of the engine's network code, which can deadlock while pings still work. */
const LOCKING = ["/info", "/networks"];

/** Undefined if the engine answers, or refuses the connection. */
export async function freezeOf(
  engine: EngineApi,
  clock: Clock,
  asked: AbortSignal,
): Promise<Freeze | undefined> {
  const hangs = async (path: string, ms: number): Promise<boolean> => {
    const limit = new AbortController();
    const cancel = clock.after(ms, () => limit.abort());
    return await engineCall(engine, "GET", path, { signal: AbortSignal.any([asked, limit.signal]) })
      .then(() => false, () => limit.signal.aborted).finally(cancel);
  };
  if (await hangs("/_ping", PING_WITHIN_MS)) return "engine-frozen";
  const others = await Promise.all(LOCKING.map((path) => hangs(path, ANSWER_WITHIN_MS)));
  return others.includes(true) ? "engine-half-frozen" : undefined;
}
