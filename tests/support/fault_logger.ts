import type { Clock } from "@/src/base/clock.ts";
import { Faults } from "@/src/base/faults.ts";
import type { Logger } from "@/src/base/log.ts";
import { ManualClock } from "./manual_clock.ts";

/** A silent logger that keeps faults, as an agent's logger does. */
export function faultLogger(
  clock: Clock = new ManualClock(),
): Logger & { readonly faults: Faults } {
  const logger = { faults: new Faults(clock), log: () => {}, with: (): Logger => logger };
  return logger;
}
