/**
 * The arithmetic of leases, which keep a cut-off node and its standby copy from both running. Half
 * of a lease's group, which is the node and its witnesses, can renew the lease without a leader,
 * and a failover needs more than half. So both cannot happen unless a witness supports both.
 */
import type { LeasedData } from "../../../model/data/lease.ts";

export const MAX_WITNESSES = 4;
/** With fewer witnesses, the node alone is half of its group, and a lease would never end. */
export const MIN_WITNESSES = 2;
/** A shorter lease would end during an election, or while the agent restarts. */
export const MIN_FAILOVER_MS = 30_000;
/** Time for the engine to kill a container. It also covers clocks that run at different speeds. */
const KILL_MS = 3_000;
/** The longest time that tasks get between the request to stop and the kill. */
const MAX_GRACE_MS = 60_000;
const MIN_GRACE_MS = 3_000;
/**
 * A lease of this age outlasts a cable that is out for 15 s. The node needs the rest to give up its
 * dead connection, and to open another. A short lease takes this time from the tasks' grace.
 */
const LOOSE_CABLE_MS = 27_000;
const MAX_RENEWAL_MS = 30_000;

/**
 * How many witnesses must have no leader either, so that the node renews its lease. It is half of
 * the group (`witnesses + 1`), less the node itself: 1 of 2 or 3 witnesses, and 2 of 4.
 */
export const witnessesToRenew = (witnesses: number): number => Math.ceil((witnesses + 1) / 2) - 1;

/**
 * How many witnesses must rule out a renewal, before a failover. It is more than half of the group:
 * 2 of 2 witnesses, and 3 of 3 or 4.
 */
export const witnessesToFailOver = (witnesses: number): number =>
  Math.floor((witnesses + 1) / 2) + 1;

/** The age of the last renewal at which the node kills the tasks that still run. */
export const killAfterMs = (failoverMs: number): number => failoverMs - KILL_MS;

/** The age of the last renewal at which the lease is over, and the node asks the tasks to stop. */
function stopAfterMs(failoverMs: number): number {
  const killMs = killAfterMs(failoverMs);
  const graceMs = Math.min(failoverMs / 3, MAX_GRACE_MS, killMs - LOOSE_CABLE_MS);
  return killMs - Math.max(graceMs, MIN_GRACE_MS);
}

/** A node renews ten times or more within the shortest time to a failover (`TakeOverMs`). */
export const renewEveryMs = (data: readonly LeasedData[]): number =>
  Math.min(MAX_RENEWAL_MS, ...data.map(({ TakeOverMs }) => TakeOverMs / 10));

/** What a node knows about the renewals of its lease. */
export interface Renewal {
  /**
   * When the node sent the question whose answers renewed the lease; `-Infinity` if no renewal is
   * known. It is the machine's uptime, which counts while the agent is stopped or the machine sleeps.
   */
  readonly atMs: number;
  /** The names of the data whose lease is over. */
  readonly over: readonly string[];
}

/** Ends the lease of the data whose time has run out. */
export function aged(renewal: Renewal, data: readonly LeasedData[], nowMs: number): Renewal {
  const ageMs = nowMs - renewal.atMs;
  const wasOver = new Set(renewal.over);
  const over = data.filter(({ Name, TakeOverMs }) =>
    wasOver.has(Name) || ageMs >= stopAfterMs(TakeOverMs)
  );
  return { ...renewal, over: over.map(({ Name }) => Name) };
}

/**
 * Renews a lease from the uptime `askedMs`, at which the node sent its question. Only the leader
 * revives a lease that is over, because witnesses do not know whether there was a failover
 * meanwhile.
 */
export function renewed(
  renewal: Renewal,
  data: readonly LeasedData[],
  { by, askedMs, nowMs }: { by: "leader" | "witnesses"; askedMs: number; nowMs: number },
): Renewal {
  // Answers can arrive out of order, and a late one must not set the renewal back.
  const atMs = Math.max(askedMs, renewal.atMs);
  const over = by === "leader" ? [] : aged(renewal, data, nowMs).over;
  return aged({ atMs, over }, data, nowMs);
}

/**
 * For how long a lease was provably not renewed.
 * @param silentMs for how long the leader has not heard the node
 * @param quietMs for each witness, for how long it has not supported a renewal; 0 if unknown
 */
export function unrenewedMs(silentMs: number, quietMs: readonly number[]): number {
  const longestFirst = quietMs.toSorted((a, b) => b - a);
  const neededWitnesses = witnessesToFailOver(quietMs.length);
  const enoughWereQuietMs = longestFirst[neededWitnesses - 1] ?? 0;
  return Math.min(silentMs, enoughWereQuietMs);
}
