/** Copies every 10 s keep their promise: real agents and managers, in virtual time. */
import assert from "node:assert/strict";
import { copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { copyOutlook } from "@/src/features/stacks/status/core/copy_outlook.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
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
