/**
 * Runs a container's health check ahead of the engine, whose first check comes only after the whole
 * interval: 30 s by default. A failure counts for nothing, because the engine judges that.
 */
import { pause } from "../../base/abortable.ts";
import type { EngineApi } from "./engine.ts";
import type { Inspection } from "./inspection.ts";
import { runInContainer } from "./run_in_container.ts";

/** The pauses grow from the first one, and the last check comes after about a minute. */
const FIRST_PAUSE_MS = 250;
const GROWTH = 1.2;
const MAX_CHECKS = 20;

/** Resolves to true at the first check that passes, and to false if none does. Never rejects. */
export async function passesEarly(
  engine: EngineApi,
  { Id, Config }: Inspection,
  signal: AbortSignal,
): Promise<boolean> {
  const command = commandOf(Config);
  if (!command) return false;
  for (let check = 0; check < MAX_CHECKS; check++) {
    await pause(FIRST_PAUSE_MS * GROWTH ** check, signal);
    if (signal.aborted) return false;
    const result = await runInContainer(engine, Id, { command }, signal).catch(() => undefined);
    if (result?.code === 0) return !signal.aborted;
  }
  return false;
}

function commandOf({ Healthcheck, Shell }: Inspection["Config"]): string[] | undefined {
  const [kind, ...words] = Healthcheck?.Test ?? [];
  if (kind === "CMD") return words;
  return kind === "CMD-SHELL" ? [...Shell ?? ["/bin/sh", "-c"], ...words] : undefined;
}
