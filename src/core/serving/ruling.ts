/** What the judge says about one service. */
import type { ReadinessState } from "../../model/services/readiness.ts";

/**
 * - `serves`: it was seen to work.
 * - `runs`: nothing speaks against it, and nothing proves that it works.
 * - `rests`: it is not meant to run now.
 * - `starts`: it does not serve yet, and nothing has gone wrong.
 * - `fails`: it does not serve, because something has gone wrong.
 */
export type Answer = "serves" | "runs" | "rests" | "starts" | "fails";

/**
 * The states of a service's tasks, and those that its ports and its recent crashes add.
 * - `opening`: it runs, and a port that visitors need may still open.
 * - `unreachable`: it runs, and visitors cannot get to it.
 * - `unsteady`: it runs again after a crash, and may crash again.
 * - `ended`: it is a server, and has exited with 0 for good.
 */
export type ServingState = ReadinessState | "opening" | "unreachable" | "unsteady" | "ended";

export interface Ruling {
  readonly answer: Answer;
  readonly state: ServingState;
  /** What was observed, as words after the service's name: `is healthy`. */
  readonly why: string;
  /** Set for a failure that a slow start does not explain. */
  readonly isDefinite?: boolean;
  /** When time alone changes the answer. */
  readonly changesAtMs?: number;
}

/** Whether a job may end. It waits for no port, because a program may open one much later. */
export const isUpAndWell = ({ answer, state }: Ruling): boolean =>
  answer === "serves" || answer === "runs" || state === "opening";
