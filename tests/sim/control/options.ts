import { randomInt, SeededRandom } from "@/src/base/random.ts";

/** The faults that can occur during the first phase of a run. */
const CONTROL_FAULTS = [
  "leader crash",
  "leader change",
  "agent restart",
  "power loss",
  "engine restart",
  "partition",
  "program ends",
  "drain",
  "labels",
] as const;
export type ControlFault = typeof CONTROL_FAULTS[number];

export interface ControlOptions {
  readonly seed: number;
  readonly managers: number;
  readonly nodes: number;
  readonly services: number;
  /** Duration of the run's first phase, during which faults and changes occur. */
  readonly stormMs: number;
  readonly faultEveryMs: number;
  readonly changeEveryMs: number;
  /** Infinity in a run without stacks. A run with them takes about twice as long. */
  readonly deployEveryMs: number;
  readonly faults: readonly ControlFault[];
}

/** Draws the options of a run at random; the same seed always gives the same options. */
export function drawControlOptions(seed: number, nodes = 50): ControlOptions {
  const random = new SeededRandom(seed);
  const between = (low: number, high: number) => low + randomInt(random, high - low + 1);
  return {
    seed,
    managers: random.float() < 0.5 ? 3 : 5,
    nodes,
    services: between(2, 5),
    stormMs: between(20, 50) * 1000,
    faultEveryMs: between(1, 6) * 1000,
    changeEveryMs: between(2, 8) * 1000,
    faults: CONTROL_FAULTS.filter(() => random.float() < 0.7),
    deployEveryMs: seed % 4 === 3 ? between(2, 8) * 1000 : Infinity,
  };
}
