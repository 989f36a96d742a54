import { randomInt, SeededRandom } from "@/src/base/random.ts";
import { CLUSTER_COMMANDS } from "./cluster_commands.ts";
import { FAULTS } from "./faults.ts";
import { SERVICE_COMMANDS } from "./service_commands.ts";
import { VOLUME_COMMANDS } from "./volume_commands.ts";
import type { DataOptions, Step } from "./world.ts";
import { STACK_COMMANDS } from "./stack_commands.ts";

/** All commands and faults, by name. */
export const STEPS: Readonly<Record<string, Step>> = {
  ...SERVICE_COMMANDS,
  ...CLUSTER_COMMANDS,
  ...VOLUME_COMMANDS,
  ...STACK_COMMANDS,
  ...FAULTS,
};

/**
 * Draws the options of a run. Each run leaves out many kinds of steps, because a command that gives
 * up data would otherwise excuse most losses.
 */
export function drawDataOptions(seed: number): DataOptions {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]) => items[randomInt(random, items.length)]!;
  const share = pick([0.25, 0.5, 0.8]);
  return {
    seed,
    nodes: pick([1, 2, 2, 3, 3, 3, 4, 5]),
    policy: pick(["stay", "stay", "anywhere"]),
    services: pick([1, 2, 2, 3]),
    sharing: pick([0, 0.2, 0.5]),
    replicated: pick([0, 0.3, 0.7]),
    hasCopies: random.float() < 0.4,
    length: 15 + randomInt(random, 25),
    steps: Object.keys(STEPS).filter(() => random.float() < share),
  };
}
