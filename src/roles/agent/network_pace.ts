/** The pauses between the passes over a node's networks. */

/** How often the kernel's state is compared with the desired state. */
export const AUDIT_EVERY_MS = 10_000;
/** Pause after a failure. It doubles with each further failure, up to the time between audits. */
const RETRY_MS = 1_000;
/**
 * Delay before rechecking a port that a task will soon release. The delay doubles with each further
 * check, up to the time between audits.
 */
const PORTS_RETRY_MS = 250;

/** The pause after this many failed passes in a row. */
export const retryPauseMs = (failures: number): number =>
  Math.min(RETRY_MS * 2 ** (failures - 1), AUDIT_EVERY_MS);

/** The pause after this many checks of a port that a task is about to release. */
export const portsPauseMs = (checks: number): number => PORTS_RETRY_MS * 2 ** checks;
