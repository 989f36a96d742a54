import type { Change, View } from "../../model/view.ts";

/**
 * The result of an orchestrator pass: the changes to store, and the time by which the next pass
 * must run.
 */
export interface Outcome {
  readonly changes: readonly Change[];
  /** Milliseconds since 1970. */
  readonly wakeAtMs?: number;
}

/** The input to every decision of the orchestrator. */
export interface Situation {
  readonly view: View;
  /** Milliseconds since 1970. */
  readonly nowMs: number;
  newId(): string;
}

/** Creates an outcome. A `wakeAtMs` of `Infinity` means that no later pass is needed. */
export function outcomeOf(changes: readonly Change[], wakeAtMs = Infinity): Outcome {
  return wakeAtMs === Infinity ? { changes } : { changes, wakeAtMs };
}
