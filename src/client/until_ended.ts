/** The one wait for the end of a job, for the command line and for Git. */
import { FleetError } from "../base/errors.ts";
import { isPassing } from "./client.ts";

const POLL_MS = 300;
/** Polls in a row that may fail, as during a change of leader or a restart of the agent. */
const MAX_FAILURES = 200;

export interface JobSource<Result> {
  /** Such as `backup of shop`. */
  readonly title: string;
  /**
   * Reads the job's record. `waited`: the job runs, and the poll itself waits for a change.
   * `unknown`: the record has neither the job nor its result, perhaps because the manager lags.
   */
  poll(signal: AbortSignal): Promise<{ result: Result } | "runs" | "waited" | "unknown">;
}

/** @throws the signal's reason; what the poll throws; FleetError unavailable */
export async function untilEnded<Result>(
  { title, poll }: JobSource<Result>,
  env: { sleep(ms: number, signal?: AbortSignal): Promise<void> },
  signal: AbortSignal,
): Promise<Result> {
  for (let failures = 0;;) {
    signal.throwIfAborted();
    const state = await poll(signal).catch((error: unknown) => {
      signal.throwIfAborted();
      if (!isPassing(error) || failures >= MAX_FAILURES) throw error;
      return "unknown" as const;
    });
    if (typeof state === "object") return state.result;
    failures = state === "unknown" ? failures + 1 : 0;
    if (failures > MAX_FAILURES) {
      throw new FleetError(
        "unavailable",
        `the end of this ${title} is not known: see fleet history`,
      );
    }
    if (state !== "waited") await env.sleep(POLL_MS, signal);
  }
}
