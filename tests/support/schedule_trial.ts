import { assert } from "@/src/base/assert.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { orchestrate } from "@/src/core/orchestrator/orchestrate.ts";
import { isLostRace } from "@/src/roles/manager/control_loop.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Change } from "@/src/model/view.ts";
import { between, chance, pick } from "../sim/draw.ts";
import { TestCluster } from "./test_cluster.ts";

const HOUR_MS = 3_600_000;

/**
 * Cron schedules, each with the hours and minutes at which it is due. An undefined `hours` means
 * every hour. The test computes due times from these numbers, so it does not depend on fleet's
 * parser.
 */
const RULES = [
  { text: "30 2 * * *", hours: [2], minutes: [30] },
  { text: "0 3,14 * * *", hours: [3, 14], minutes: [0] },
  { text: "10,50 1-3 * * *", hours: [1, 2, 3], minutes: [10, 50] },
  { text: "0 * * * *", hours: undefined, minutes: [0] },
  { text: "*/20 * * * *", hours: undefined, minutes: [0, 20, 40] },
] as const;
type Rule = typeof RULES[number];

/**
 * Time zones with the days in 2026 on which their clocks change. In Lord Howe, the clock jumps by
 * half an hour.
 */
const ZONES = [
  { name: "Europe/Berlin", changes: ["2026-03-29", "2026-10-25"] },
  { name: "America/New_York", changes: ["2026-03-08", "2026-11-01"] },
  { name: "Australia/Lord_Howe", changes: ["2026-04-05", "2026-10-04"] },
] as const;

const known = new Map<string, readonly number[]>();

/**
 * The due times within two days of the daylight saving change, in milliseconds since 1970. They are
 * calculated independently of fleet's scheduling code.
 */
function dueTimes(rule: Rule, zone: string, change: string): readonly number[] {
  const key = `${rule.text} ${zone} ${change}`;
  const cached = known.get(key);
  if (cached) return cached;
  const found = new Set<number>();
  const first = Temporal.PlainDate.from(change).subtract({ days: 2 });
  for (let day = first, i = 0; i < 5; i++, day = day.add({ days: 1 })) {
    if (rule.hours) {
      for (const hour of rule.hours) {
        for (const minute of rule.minutes) {
          const clock = day.toPlainDateTime({ hour, minute });
          // If daylight saving skips this local time, the run is due after the gap. If the local
          // time occurs twice, the run is due at the first occurrence.
          found.add(
            clock.toZonedDateTime(zone, { disambiguation: "compatible" }).epochMilliseconds,
          );
        }
      }
      continue;
    }
    const end = day.add({ days: 1 }).toZonedDateTime(zone).epochMilliseconds;
    for (let ms = day.toZonedDateTime(zone).epochMilliseconds; ms < end; ms += 60_000) {
      const at = Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO(zone);
      if ((rule.minutes as readonly number[]).includes(at.minute)) found.add(ms);
    }
  }
  const sorted = [...found].sort((a, b) => a - b);
  known.set(key, sorted);
  return sorted;
}

export interface TrialResult {
  readonly due: number;
  readonly started: number;
  readonly remarks: number;
  readonly leadersLost: number;
}

/**
 * Simulates a scheduled job for 30 hours around a daylight saving change. Leaders often fail right
 * after deciding whether to start a run. Each new leader's clock is off by up to 2 s, and sometimes
 * the cluster is down for hours. Throws unless every due time produces exactly one record: either a
 * run, or a note that the run was skipped or missed.
 */
export async function scheduleTrial(seed: number): Promise<TrialResult> {
  const random = new SeededRandom(seed);
  const rule = pick(random, RULES);
  const zone = pick(random, ZONES);
  const change = pick(random, zone.changes);
  const due = dueTimes(rule, zone.name, change);
  const midnight = Temporal.PlainDate.from(change).toZonedDateTime(zone.name).epochMilliseconds;
  const cluster = new TestCluster();
  const beganMs = cluster.nowMs = midnight - between(random, 0, 24 * HOUR_MS);
  const endMs = beganMs + 30 * HOUR_MS;
  const result = { due: 0, started: 0, remarks: 0, leadersLost: 0 };
  cluster.store.onApply((changes) => {
    for (const { table, op, object, previous } of changes) {
      if (table === "service" && op === "update") account(due, previous!, object, result);
    }
  });
  cluster.addNode("n1");
  cluster.addService({
    Name: "job",
    Labels: {
      "fleet.schedule": rule.text,
      "fleet.schedule.zone": zone.name,
      "fleet.schedule.overlap": pick(random, ["skip", "replace", "both"]),
      "fleet.schedule.keep": "2",
    },
    TaskTemplate: { ContainerSpec: { Image: "job:1" } },
    Mode: { ReplicatedJob: {} },
  });
  await cluster.settleWithAgents(() => "completes");
  /** How far the current leader's clock is ahead of the true time. */
  let skewMs = 0;
  let late: readonly Change[] | undefined;
  while (cluster.nowMs < endMs) {
    cluster.settle();
    const nextMs = cluster.nowMs + cluster.untilWakeMs();
    if (nextMs > endMs) break;
    cluster.nowMs = chance(random, 0.05) ? nextMs + between(random, 0, 5 * HOUR_MS) : nextMs;
    if (chance(random, 0.7)) {
      // The leader fails right after deciding. Its decision is either lost, committed at once, or
      // committed only after the next leader's decision.
      result.leadersLost++;
      const { changes } = orchestrate(
        { view: cluster.store, nowMs: cluster.nowMs, newId: () => cluster.newId() },
        "job",
      );
      const fate = pick(random, ["lost", "stored", "late"]);
      if (fate === "stored") cluster.commit(changes);
      if (fate === "late") late = changes;
      cluster.nowMs -= skewMs;
      skewMs = between(random, -2_000, 2_000);
      cluster.nowMs += skewMs;
      cluster.changeLeader();
    }
    const work = pick(random, ["completes", "completes", "fails"] as const);
    await cluster.settleWithAgents(() => work);
    if (late) storeLate(cluster, late);
    late = undefined;
  }
  const until = timeMs(cluster.service("job").Schedule?.After);
  const expected = due.filter((ms) => ms > beganMs && ms <= until).length;
  assert(
    result.due === expected && until >= (due.findLast((ms) => ms <= cluster.nowMs - 2_000) ?? 0),
    `seed ${seed}: ${result.due} of ${expected} due times were decided until ${timeText(until)}`,
  );
  return result;
}

/**
 * Checks one change to a service. `Schedule.After` is a watermark: all due times up to it have been
 * handled. When the watermark moves past a due time, the schedule must record either a run or a
 * note that the run was skipped or missed.
 */
function account(
  due: readonly number[],
  before: Service,
  after: Service,
  result: { -readonly [K in keyof TrialResult]: number },
): void {
  const [from, to] = [timeMs(before.Schedule?.After), timeMs(after.Schedule?.After)];
  assert(to >= from, `the schedule went back from ${timeText(from)} to ${timeText(to)}`);
  if (from === 0) return;
  const decided = due.filter((ms) => ms > from && ms <= to).length;
  const old = before.Schedule?.Runs ?? [];
  let [started, remarks] = [0, 0];
  for (const run of after.Schedule?.Runs ?? []) {
    const known = old.find(({ Due, Index }) => Due === run.Due && Index === run.Index);
    if (run.Index === undefined) remarks += (run.Count ?? 0) - (known?.Count ?? 0);
    else if (!known) {
      started++;
      assert(due.includes(timeMs(run.Due)), `a run at ${run.Due}, which is no due time`);
    }
  }
  assert(
    decided === started + remarks && started <= 1,
    `${decided} due times until ${timeText(to)} caused ${started} runs and ${remarks} remarks`,
  );
  result.due += decided;
  result.started += started;
  result.remarks += remarks;
}

/**
 * Commits a former leader's delayed changes, unless the new leader has modified the service in the
 * meantime.
 */
function storeLate(cluster: TestCluster, changes: readonly Change[]): void {
  try {
    cluster.commit(changes);
  } catch (error) {
    if (!isLostRace(error)) throw error;
  }
}
