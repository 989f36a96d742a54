import assert from "node:assert/strict";
import { sumOfDays } from "../../model/day_figures.ts";
import { DAY_STEP_MS, DAY_STEPS } from "../../model/day_steps.ts";
import type { EngineApi } from "../docker/engine.ts";
import { DayRecorder } from "./day_recorder.ts";

const START = 6_000_000 * DAY_STEP_MS;

/** Creates a recorder with a fake engine. The test sets each container's CPU time in `used`. */
function recorder() {
  const used = new Map<string, { service: string; seconds: number; created?: number }>();
  const silent = new Set<string>();
  const engine = {
    request: (_method: string, path: string) => {
      const [, id] = /^\/containers\/([^/]+)\/stats/.exec(path) ?? [];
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
  const day = new DayRecorder(engine, { folder: "/", address: () => "" });
  return { used, silent, day, look: (atMs: number) => day.look(atMs, atMs) };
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
