import { type Random, SeededRandom } from "@/src/base/random.ts";
import { between, chance, logBetween, pick } from "./draw.ts";

/** Possible faults. Each run selects some of them at random, because one fault may hide another. */
export const FAULTS = [
  "crash",
  "power-loss",
  "blackout",
  "pause",
  "partition",
  "one-way",
  "clog",
  "slow-disk",
  "failing-sync",
  "full-disk",
  "flapping",
  "transfer",
  "coup",
  "churn",
] as const;
/**
 * The fault `old-image` has its own test and is never selected at random. It loses acknowledged
 * data, and Raft assumes that such a loss cannot happen.
 */
export type Fault = typeof FAULTS[number] | "old-image";

/** All settings that a seed determines before the run begins. */
export interface Options {
  readonly seed: number;
  readonly members: number;
  readonly clients: number;
  /** Duration of the fault phase, in virtual ms. Afterwards, the cluster is healed and checked. */
  readonly durationMs: number;
  readonly faults: readonly Fault[];
  /** Mean milliseconds between two faults. */
  readonly faultEveryMs: number;
  readonly minDelayMs: number;
  readonly maxDelayMs: number;
  readonly loss: number;
  readonly duplication: number;
  /** Whether messages of one link keep their order, as on a TCP connection. */
  readonly ordered: boolean;
  /** Whether messages are encoded and decoded, as between real managers. */
  readonly wire: boolean;
  readonly syncMs: number;
  readonly tickSkew: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly maxInflightMessages: number;
  readonly maxMessageBytes: number;
  readonly maxUncommittedBytes: number;
  readonly maxCommittedBytes: number;
  /** Number of entries applied between two snapshots. */
  readonly snapshotEvery: number;
  /** How many log entries before the snapshot index are kept when the log is compacted. */
  readonly keepEntries: number;
  /** Mean milliseconds between two operations of one client. */
  readonly thinkMs: number;
  /** Mean milliseconds for which all clients rest between two bursts of work; 0 for no rests. */
  readonly idleMs: number;
  /** With `off`, no leader pauses, and members exchange no hellos and get their ticks one by one. */
  readonly heartbeatPauses: "off" | "on";
}

/** The length of a Raft tick, in virtual milliseconds. */
export const TICK_MS = 100;

export function drawOptions(seed: number): Options {
  const random: Random = new SeededRandom(seed);
  // Sizes 3 and 5 are the most likely, because users run groups with odd sizes. Sizes 1 and 2 are
  // included because they are edge cases.
  const members = pick(random, [1, 2, 3, 3, 3, 4, 5, 5, 6, 7]);
  const calm = chance(random, 0.1);
  const electionTicks = between(random, 5, 12);
  const minDelayMs = logBetween(random, 1, 20);
  const mixed: Options = {
    seed,
    members,
    clients: between(random, 1, 6),
    durationMs: logBetween(random, 10_000, 200_000),
    faults: calm ? [] : FAULTS.filter(() => chance(random, 0.5)),
    faultEveryMs: logBetween(random, 300, 5_000),
    minDelayMs,
    maxDelayMs: minDelayMs + logBetween(random, 1, 200),
    loss: chance(random, 0.5) ? 0 : random.float() * 0.15,
    duplication: chance(random, 0.5) ? 0 : random.float() * 0.15,
    ordered: chance(random, 0.4),
    wire: chance(random, 0.2),
    syncMs: logBetween(random, 1, 30),
    tickSkew: chance(random, 0.7) ? 0 : random.float() * 0.25,
    electionTicks,
    heartbeatTicks: chance(random, 0.8) ? 1 : between(random, 1, Math.floor(electionTicks / 4)),
    maxInflightMessages: chance(random, 0.3) ? 1 : logBetween(random, 1, 256),
    maxMessageBytes: chance(random, 0.3) ? 1 : logBetween(random, 1, 100_000),
    maxUncommittedBytes: logBetween(random, 100, 1_000_000),
    maxCommittedBytes: logBetween(random, 1, 1_000_000),
    snapshotEvery: logBetween(random, 5, 500),
    keepEntries: logBetween(random, 1, 50) - 1,
    thinkMs: logBetween(random, 20, 400),
    idleMs: 0,
    heartbeatPauses: "off",
  };
  const roll = random.float();
  if (roll < 0.15) return { ...mixed, ...drawCoup(random) };
  if (roll < 0.3) return { ...mixed, ...drawChurn(random) };
  if (roll < 0.4) return { ...mixed, ...drawDivided(random) };
  if (roll < 0.75) return { ...mixed, ...drawIdle(random) };
  return mixed;
}

/**
 * Options for a run in which the group is often idle for long enough to pause its heartbeats.
 * Faults are rare, so that many of them strike during a pause.
 */
function drawIdle(random: Random): Partial<Options> {
  return {
    members: pick(random, [2, 3, 3, 3, 4, 5, 5, 7]),
    durationMs: logBetween(random, 30_000, 150_000),
    faultEveryMs: logBetween(random, 3_000, 15_000),
    loss: chance(random, 0.7) ? 0 : random.float() * 0.03,
    // A pause has less room for skew: a follower's timeout is only 1.5 heartbeat intervals.
    tickSkew: chance(random, 0.5) ? 0 : random.float() * 0.1,
    idleMs: logBetween(random, 5_000, 30_000),
    heartbeatPauses: "on",
  };
}

/**
 * Options for a run in which log entries travel slowly, one by one, while leaders change often.
 * Such a run finds mistakes in how a leader counts the members that have an entry.
 */
function drawCoup(random: Random): Partial<Options> {
  const minDelayMs = logBetween(random, 1, 50);
  return {
    members: pick(random, [3, 4, 5, 5, 5]),
    clients: between(random, 2, 6),
    faults: ["coup"],
    faultEveryMs: 2_000,
    minDelayMs,
    maxDelayMs: minDelayMs + logBetween(random, 10, 300),
    electionTicks: 5,
    maxInflightMessages: 1,
    maxMessageBytes: 1,
    thinkMs: logBetween(random, 10, 100),
  };
}

/**
 * Options for a run in which the membership changes quickly while parts of the group cannot reach
 * each other.
 */
function drawChurn(random: Random): Partial<Options> {
  return {
    members: between(random, 3, 6),
    faults: ["churn", "partition", pick(random, ["one-way", "pause", "coup", "power-loss"])],
    faultEveryMs: logBetween(random, 200, 1_000),
    maxDelayMs: between(random, 20, 60),
    minDelayMs: 1,
    loss: 0,
    electionTicks: between(random, 5, 8),
  };
}

/**
 * Options for a run with many reads while leaders are cut off from their majority. The run reveals
 * deposed leaders that still serve stale reads.
 */
function drawDivided(random: Random): Partial<Options> {
  return {
    members: pick(random, [3, 5]),
    clients: 6,
    faults: ["partition", pick(random, ["one-way", "pause"])],
    faultEveryMs: logBetween(random, 1_000, 4_000),
    maxDelayMs: between(random, 2, 20),
    minDelayMs: 1,
    loss: 0,
    electionTicks: between(random, 10, 12),
    thinkMs: logBetween(random, 10, 50),
  };
}

/** Formats all settings except the seed as a single line. */
export function describe(options: Options): string {
  return Object.entries(options)
    .filter(([key]) => key !== "seed")
    .map(([key, value]) => `${key}=${show(value)}`).join(" ");
}

function show(value: unknown): string {
  if (Array.isArray(value)) return value.join(",") || "none";
  return typeof value === "number" && !Number.isInteger(value) ? value.toFixed(3) : String(value);
}
