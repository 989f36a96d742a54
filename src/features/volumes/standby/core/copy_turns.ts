/**
 * Decides whether a standby copy that is due may start beside those that run. Copies take turns, so
 * that many apps do not load the disks at the same moment.
 */

/**
 * A first copy can take hours, so it must not hold up the later copies of other data. A machine
 * waits for the last copies before it shuts down.
 */
export type CopySort = "first" | "later" | "last";

/** How many copies of each sort run at once. */
const MAX_RUNNING: Readonly<Record<CopySort, number>> = { first: 2, later: 8, last: 8 };
/**
 * Only this many later copies have their turn at once. A copy that outlasts its turn goes on beside
 * the next ones, so that an upload to one app delays no other app's copy for long.
 */
const MAX_TURNS = 2;
const TURN_MS = 4_000;

export interface RunningCopy {
  readonly sort: CopySort;
  readonly beganMs: number;
}

/** The time until a copy of this sort may start: 0 for now, `Infinity` until another one ends. */
export function untilTurn(sort: CopySort, running: readonly RunningCopy[], nowMs: number): number {
  const rivals = running.filter((copy) => copy.sort === sort);
  if (rivals.length >= MAX_RUNNING[sort]) return Infinity;
  if (sort !== "later") return 0;
  const turnsLeftMs = rivals.map(({ beganMs }) => beganMs + TURN_MS - nowMs).filter((ms) => ms > 0);
  return turnsLeftMs.length < MAX_TURNS ? 0 : Math.min(...turnsLeftMs);
}
