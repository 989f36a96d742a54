import type { ApiService, ApiTask } from "@/src/client/api_types.ts";

/**
 * A line of the progress display. If `step` is set, the line ends in a progress bar that is filled
 * to the fraction `step / steps`.
 */
export interface ProgressLine {
  readonly id: string;
  readonly text: string;
  readonly step?: number;
  readonly steps?: number;
}

/** The cluster's state, as returned by one poll. */
export interface Observation {
  readonly service: ApiService;
  /** The tasks made from the service's current spec. */
  readonly tasks: readonly ApiTask[];
  /** Ids of all nodes that are not down. */
  readonly activeNodes: ReadonlySet<string>;
}

/** The result of the wait for a service to converge. */
export type Outcome =
  | { readonly kind: "converged" }
  | { readonly kind: "rolled-back"; readonly message: string }
  | { readonly kind: "paused"; readonly message: string };

/** State kept between polls. Immutable. */
export interface ProgressState {
  /** The lines on the screen, in the order in which they first appeared. */
  readonly lines: readonly ProgressLine[];
  /** Time in ms when all tasks were first seen running; absent while any task is not running. */
  readonly convergedAt?: number;
  readonly rollback: boolean;
  /**
   * Maps each task slot to the number that the display shows for it. These display numbers count
   * from 1, in the order in which the slots first appear.
   */
  readonly slots: ReadonlyMap<number, number>;
  /**
   * The status message of a completed rollback. Even after a rollback, the CLI keeps waiting until
   * the tasks are stable.
   */
  readonly rolledBack?: string;
  /** Time in ms when the completed rollback was first seen. */
  readonly rolledBackAt?: number;
  /** Set if the last poll showed a failure that time does not mend. */
  readonly hasFailed?: true;
  readonly outcome?: Outcome;
}

export const INITIAL_PROGRESS: ProgressState = { lines: [], rollback: false, slots: new Map() };

/** Above this number of tasks, the display omits the per-task lines. */
export const MAX_BARS = 20;
/** Replaces the line with the same id as `line`, or appends `line`. */
export function withLine(state: ProgressState, line: ProgressLine): ProgressState {
  const at = state.lines.findIndex((other) => other.id === line.id);
  const lines = [...state.lines];
  if (at < 0) lines.push(line);
  else lines[at] = line;
  return { ...state, lines };
}
