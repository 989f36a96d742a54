import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { sumOfDays } from "../../model/metrics/day_figures.ts";
import { DAY_STEP_MS, DAY_STEPS } from "../../model/metrics/day_steps.ts";
import type { EngineApi } from "../docker/engine.ts";
import { DayRecorder } from "./day_recorder.ts";
import { UsageMeter } from "./usage_meter.ts";

const START = 6_000_000 * DAY_STEP_MS;

/** Creates a recorder with a fake engine. The test sets each container's CPU time in `used`. */
function recorder(folder = "/") {
  const used = new Map<string, { service: string; seconds: number; created?: number }>();
  const silent = new Set<string>();
  const engine = {
    request: (_method: string, path: string) => {
      const [, id] = /^\/containers\/([^/]+)\/stats/.exec(path) ?? [];
      if (path === "/info") return Promise.resolve(Response.json({ DockerRootDir: "/" }));
      if (id === undefined) {
        return Promise.resolve(Response.json(
          [...used].map(([Id, { service, created = 0 }]) => ({
            Id,
            Created: created / 1000,
            Labels: { "com.docker.swarm.service.id": service },
          })),
        ));
      }
      if (silent.has(id)) return Promise.reject(new Error("no answer"));
      return Promise.resolve(Response.json({
        cpu_stats: { cpu_usage: { total_usage: used.get(id)!.seconds * 1e9 } },
        memory_stats: { usage: 3_000, stats: { inactive_file: 1_000 } },
        networks: { eth0: { rx_bytes: 600, tx_bytes: 300 } },
      }));
    },
  } as unknown as EngineApi;
  const day = new DayRecorder(engine, { folder, address: () => "" });
  return { engine, used, silent, day, look: (atMs: number) => day.look(atMs, atMs) };
}

Deno.test("a service's use is the sum of its tasks, for a day", async () => {
  const { used, silent, day, look } = recorder();
  used.set("c1", { service: "web", seconds: 1_000 });
  await look(START);
  const last = (service: string, atMs: number) => {
    const { Cpu, Memory, Received } = day.of(service, atMs);
    return [Cpu.at(-1), Memory.at(-1), Received.at(-1)];
  };
  assert.deepEqual(last("web", START), [-1, -1, -1], "a single measurement has no result");
  used.set("c1", { service: "web", seconds: 1_150 });
  used.set("c2", { service: "web", seconds: 30, created: START + 1_000 });
  await look(START + DAY_STEP_MS);
  assert.deepEqual(last("web", START + DAY_STEP_MS), [0.6e9, 4_000, 2]);
  // The container was restarted, and its counters began again.
  used.set("c1", { service: "web", seconds: 30 });
  used.delete("c2");
  await look(START + 3 * DAY_STEP_MS);
  const { Cpu } = day.of("web", START + 3 * DAY_STEP_MS);
  assert.deepEqual(Cpu.slice(-4), [-1, 0.6e9, -1, 0.05e9]);
  assert.equal(day.of("web", START + (DAY_STEPS + 3) * DAY_STEP_MS).Cpu.at(0), -1);
  // After a missed sample, usage is computed from the last known counters, not from 0.
  silent.add("c1");
  await look(START + 4 * DAY_STEP_MS);
  silent.clear();
  used.set("c1", { service: "web", seconds: 90 });
  await look(START + 5 * DAY_STEP_MS);
  assert.equal(day.of("web", START + 5 * DAY_STEP_MS).Cpu.at(-1), 0.1e9);
  assert(day.of(undefined, START + 3 * DAY_STEP_MS).Memory.at(-1)! > 0);
});

Deno.test("a measurement shortly before its step begins leaves no gap", async () => {
  const { used, day, look } = recorder();
  for (const [step, earlyMs] of [0, 0, 20, 0].entries()) {
    used.set("c1", { service: "web", seconds: 30 * step });
    await look(START + step * DAY_STEP_MS - earlyMs);
  }
  const { Cpu } = day.of("web", START + 3 * DAY_STEP_MS);
  assert.deepEqual(Cpu.slice(-4).map((used) => used > 0), [false, true, true, true]);
});

Deno.test("load figures of several nodes are added by their time, even if one node is a step behind", () => {
  const of = (Step: number, last: number) => {
    const all = Array.from({ length: DAY_STEPS }, (_, i) => i === DAY_STEPS - 1 ? last : -1);
    return { Step, Cpu: all, Memory: all, Received: all, Sent: all, Disk: all };
  };
  assert.deepEqual(sumOfDays([of(10, 1), of(10, 2), of(9, 4)]).Cpu.slice(-2), [4, 3]);
  assert.equal(sumOfDays([]).Cpu.at(-1), -1);
});

Deno.test("the day outlasts a reboot, with one write an hour", async () => {
  const folder = Deno.makeTempDirSync();
  const { used, day, look } = recorder(folder);
  const endMs = START + 15 * DAY_STEP_MS;
  const afterReboot = () => recorder(folder).day.of("web", endMs).Cpu.filter((n) => n >= 0).length;
  const known = [];
  for (let step = 0; step <= 15; step++) {
    used.set("c1", { service: "web", seconds: 30 * step });
    await look(START + step * DAY_STEP_MS);
    known.push(afterReboot());
  }
  assert.deepEqual([...new Set(known)], [0, 12]);
  day.close();
  for (const name of ["web", undefined]) {
    assert.deepEqual(recorder(folder).day.of(name, endMs), day.of(name, endMs));
  }
  Deno.truncateSync(`${folder}/day.json.gz`, 20);
  assert.equal(afterReboot(), 0);
  Deno.removeSync(folder, { recursive: true });
});

Deno.test("usage is measured over a second, or in a hurry since the day's last sample", async () => {
  const { engine, used, day } = recorder();
  const clock = new ManualClock();
  const meter = new UsageMeter({ engine, clock, folder: "/", earlier: () => day.lastLook });
  used.set("c1", { service: "web", seconds: 100 });
  await day.look(clock.now(), clock.monotonic());
  await clock.advance(100_000);
  used.set("c1", { service: "web", seconds: 150 });
  used.set("c2", { service: "web", seconds: 1, created: clock.now() - 10_000 });
  assert.deepEqual((await meter.now(true)).Services, [{ ID: "web", Cpu: 0.6e9, Memory: 4_000 }]);
  await clock.advance(60_000);
  const current = meter.now(false);
  while (clock.timers === 0) await clock.settle();
  used.set("c1", { service: "web", seconds: 152 });
  await clock.advance(1_000);
  assert.equal((await current).Services[0]!.Cpu, 2e9);
  assert.equal(meter.now(true), current, "requests share a measurement");
});
