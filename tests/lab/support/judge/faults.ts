/** Differences that are faults of fleet. Remove an entry with its mend. */
import type { Known } from "./known.ts";

export const FAULTS: readonly Known[] = [];
