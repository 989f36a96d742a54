/** Copies every 10 s keep their promise: real agents and managers, in virtual time. */
import assert from "node:assert/strict";
import { copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { copyOutlook } from "@/src/features/stacks/status/core/copy_outlook.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { DEFAULT_STANDBY, type StandbyTimes, withChosenTimes } from "@/src/model/stacks/standby.ts";
import { mountOf } from "../../sim/control/data/specs.ts";
import { setRepository } from "../../sim/control/data/volume_commands.ts";
import { Machines } from "./machines.ts";

const database = (Labels: Record<string, string>): ServiceSpec => ({
  Name: "db",
  Labels,
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: { ContainerSpec: { Image: "good:1", Mounts: [mountOf("data")] } },
});

for (const stop of ["false", "true"]) {
  Deno.test(`at most 20 s are at risk, also during backups with stop=${stop}`, async () => {
    const cluster = new Machines();
    const { world } = cluster;
    const volume = () => world.managers.truth.get("volume", "data")!;
    try {
      await cluster.form();
      await world.passWhile(setRepository(world));
      const spec = database({ "io.fleet.backup.stop": stop });
      await world.passWhile(world.call("service.create", { spec }));
      await cluster.pass(15_000);
      const plan = { Count: 2, EveryMs: 10_000, TakeOverMs: 45_000 };
      await world.passWhile(world.call("volume.update", { name: "data", plan }));
      await cluster.pass(25_000);

      const backups = new Set<string>();
      for (let second = 0; second < 120; second++) {
        const { Reserved, LastBackup } = volume();
        assert.equal(LastBackup?.Problem, undefined);
        if (LastBackup) backups.add(LastBackup.ID);
        if (!Reserved) {
          await world.passWhile(world.call("volume.start-job", { name: "data", kind: "backup" }));
        }
        await cluster.pass(1_000);
        const { truth } = world.managers;
        const { loss } = copyOutlook(truth, copiedSets(truth)[0]!, world.time.now())!;
        assert.ok(loss.UpToMs <= 20_000 && !loss.IsGrowing, JSON.stringify([loss, volume()]));
      }
      assert.ok(backups.size > 1);
    } finally {
      await cluster.end();
    }
  });
}

/** The service `db` writes this much between two copies. */
class SmallApp extends Machines {
  /** The entries of the managers' log that have changed the volume. */
  entries = 0;

  static async start(bytesPerCopy: number, chosen: Partial<StandbyTimes> = {}): Promise<SmallApp> {
    const app = new SmallApp();
    const { world } = app;
    await app.form();
    for (const { disk } of world.machines) disk.bytesPerCopy = bytesPerCopy;
    await world.passWhile(world.call("service.create", { spec: database({}) }));
    await app.pass(15_000);
    const plan = { Count: 2, ...withChosenTimes(DEFAULT_STANDBY, chosen) };
    await world.passWhile(world.call("volume.update", { name: "data", plan }));
    await app.pass(25_000);
    app.home = world.machines.find(({ executor }) => executor.running().length > 0)!;
    world.managers.truth.onApply(() => void app.entries++, ["volume"]);
    return app;
  }

  get loss() {
    const { managers: { truth }, time } = this.world;
    return copyOutlook(truth, copiedSets(truth)[0]!, time.now())!.loss;
  }

  /** Returns the largest promise of the next seconds. Each must hold, and need no remark. */
  async promiseDuring(seconds: number): Promise<number> {
    let largestMs = 0;
    for (let second = 0; second < seconds; second++) {
      await this.pass(1_000);
      const { UpToMs, IsGrowing, Stretch } = this.loss;
      assert.ok(!IsGrowing && !Stretch, JSON.stringify(this.loss));
      largestMs = Math.max(largestMs, UpToMs);
    }
    return largestMs;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.end();
  }
}

Deno.test("by default, copies come as often as the wear of an SD card allows", async () => {
  const cases = [[50_000, 20_000, 12], [800_000, 45_000, 4], [6_000_000, 90_000, 2]] as const;
  for (const [bytes, promiseMs, copies] of cases) {
    await using app = await SmallApp.start(bytes);
    assert.equal(await app.promiseDuring(120), promiseMs);
    // A copy starts so early that it arrives within its interval.
    assert.ok(
      app.entries >= copies && app.entries <= 1.4 * copies,
      `${app.entries} copies of ${bytes} bytes`,
    );
  }
});

Deno.test("a chosen interval is the time between copies, also of a small app", async () => {
  await using app = await SmallApp.start(50_000, { EveryMs: 60_000 });
  assert.equal(await app.promiseDuring(120), 90_000);
  assert.equal(app.entries, 2);
});

Deno.test("an idle app writes one entry a minute, and its next write is copied within 15 s", async () => {
  await using app = await SmallApp.start(50_000);
  app.home.disk.isIdle = true;
  await app.pass(40_000);
  app.entries = 0;
  app.lines.length = 0;
  assert.equal(await app.promiseDuring(180), 20_000);
  assert.equal(app.entries, 3);
  assert.deepEqual(app.lines.filter((line) => line.includes("data-offer")), []);

  await app.pass(25_000);
  app.home.disk.isIdle = false;
  const writtenMs = app.world.time.now();
  await app.promiseDuring(15);
  assert.ok(Date.parse(app.loss.CopyAt!) > writtenMs);
});
