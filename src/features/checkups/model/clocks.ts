/** Compares the nodes' clocks. */
import { humanDuration } from "@/src/base/duration.ts";
import { type Check, fine } from "@/src/model/problem.ts";
import { notice, trouble, warning } from "./kinds.ts";
import { about, type Machine } from "./machine.ts";

/**
 * Certificates and tokens tolerate a difference of minutes, but a few seconds are enough to put log
 * lines from different nodes out of order.
 */
const SKEW_MS = { notice: 2_000, warning: 10_000, error: 60_000 } as const;

export interface ClockReading {
  readonly machine: Machine;
  /** How far the node's clock is ahead of the asking machine's, at least. */
  readonly aheadMs: number;
}

/** A node reads its clock at some time between request and answer, so a slow answer is no skew. */
export const aheadMsOf = (nodeMs: number, askedMs: number, answeredMs: number): number =>
  nodeMs - Math.min(Math.max(nodeMs, askedMs), answeredMs);

/** The middle clock counts as right, so a leader with a wrong clock is blamed, and not all others. */
export function checkClocks(readings: readonly ClockReading[]): Check[] {
  if (readings.length < 2) return [];
  const sorted = readings.toSorted((a, b) => a.aheadMs - b.aheadMs);
  const lower = sorted[Math.floor((sorted.length - 1) / 2)]!;
  const upper = sorted[Math.floor(sorted.length / 2)]!;
  const right = Math.abs(upper.aheadMs) < Math.abs(lower.aheadMs) ? upper : lower;
  return readings.map(({ machine, aheadMs }) =>
    about(checkClock(machine.name, aheadMs - right.aheadMs, "the cluster's"), machine)
  );
}

/** @param other names the clock that counts as right, such as `this machine's` */
export function checkClock(name: string, aheadMs: number, other: string): Check {
  const skewMs = Math.abs(aheadMs);
  if (skewMs < SKEW_MS.notice) return fine(name, `its clock agrees with ${other}`);
  const direction = aheadMs > 0 ? "ahead of" : "behind";
  const sentence = `its clock is ${humanDuration(skewMs)} ${direction} ${other}`;
  const wayOut = "synchronise the clocks of all machines with NTP: timedatectl set-ntp true";
  if (skewMs < SKEW_MS.warning) return notice("clock-wrong", name, sentence, wayOut);
  return (skewMs < SKEW_MS.error ? warning : trouble)("clock-wrong", name, sentence, wayOut);
}
