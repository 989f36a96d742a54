/**
 * One round of probes: asks each node for its report, compares the clocks, and tests the paths
 * between the nodes. A manager runs it, or the command line where no manager can.
 */
import { withCause } from "@/src/base/errors.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import type { Health } from "@/src/model/nodes/node_health.ts";
import { type Check, fine } from "@/src/model/problem.ts";
import { isFilling } from "./disk_checks.ts";
import { notice, trouble, warning } from "./kinds.ts";
import { about, type Ask, type Machine } from "./machine.ts";
import { examine } from "./node_checks.ts";
import { checkPaths } from "./path_probes.ts";
import { humanDuration } from "@/src/base/duration.ts";

const NODES_AT_ONCE = 32;
/**
 * Certificates and tokens tolerate a difference of minutes, but a few seconds are enough to put log
 * lines from different nodes out of order.
 */
const SKEW_MS = { notice: 2_000, warning: 10_000, error: 60_000 } as const;

export interface Prober {
  readonly ask: Ask;
  readonly now: () => number;
  /** Whether to measure what fills a disk, which reads all its folders. */
  readonly measuresDisks: boolean;
}

export interface NodeResult {
  readonly checks: readonly Check[];
  /** Absent if the node has given no usable report. */
  readonly report?: { readonly health: Health; readonly aheadMs: number };
}

export async function checkMachines(
  prober: Prober,
  machines: readonly Machine[],
  dataPort: number,
): Promise<Check[]> {
  const results = await runPool(machines, { limit: NODES_AT_ONCE }, async (machine) => (
    { machine, ...await checkNode(prober, machine) }
  ));
  const answered = results.flatMap(({ machine, report }) => report ? { machine, ...report } : []);
  const reports = new Map(answered.map(({ machine, health }) => [machine.id, health]));
  const thawed = machines.filter(({ id }) => !reports.get(id)?.Engine.Frozen);
  return [
    ...results.flatMap(({ machine, checks }) => checks.map((check) => about(check, machine))),
    ...checkClocks(answered),
    ...checkVersions(answered),
    ...await checkPaths(prober.ask, thawed, { dataPort, reports }),
  ];
}

/** Never rejects: a silent node, or a report that lacks fields, fails only that node's check. */
export async function checkNode(
  { ask, now, measuresDisks }: Prober,
  { id, name }: Pick<Machine, "id" | "name">,
): Promise<NodeResult> {
  try {
    const askedMs = now();
    const health = await ask(id, MACHINE_CALLS.health, {});
    const aheadMs = aheadMsOf(health.TimeMs, askedMs, now());
    // A person without the right gets the problem without the figures.
    const used = measuresDisks && isFilling(health) && !health.Engine.Frozen
      ? await ask(id, MACHINE_CALLS.disks, {}).catch(() => [])
      : [];
    return { checks: examine(name, health, askedMs, used), report: { health, aheadMs } };
  } catch (error) {
    const wayOut =
      `check that its agent runs this version, or run systemctl restart fleet on ${name}`;
    return {
      checks: [trouble("node-unchecked", name, withCause("does not answer", error), wayOut)],
    };
  }
}

function checkVersions(nodes: readonly { machine: Machine; health: Health }[]): Check[] {
  const byVersion = [...Map.groupBy(nodes, ({ health }) => health.Version)];
  if (byVersion.length < 2) {
    return byVersion.map(([version]) => fine("cluster", `every node runs fleet ${version}`));
  }
  const text = byVersion.map(([version, same]) =>
    `${version} on ${same.map(({ machine }) => machine.name).join(", ")}`
  ).join("; ");
  return [notice("versions-differ", "cluster", `several versions: ${text}`, "fleet upgrade --all")];
}

interface ClockReading {
  readonly machine: Machine;
  /** How far the node's clock is ahead of the asking machine's, at least. */
  readonly aheadMs: number;
}

/** A node reads its clock at some time between request and answer, so a slow answer is no skew. */
const aheadMsOf = (nodeMs: number, askedMs: number, answeredMs: number): number =>
  nodeMs - Math.min(Math.max(nodeMs, askedMs), answeredMs);

/** The middle clock counts as right, so a leader with a wrong clock is blamed, and not all others. */
function checkClocks(readings: readonly ClockReading[]): Check[] {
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
