import assert from "node:assert/strict";
import { TestCluster } from "@/tests/support/test_cluster.ts";

Deno.test("days in a schedule are refused while a manager is older", () => {
  const cluster = new TestCluster();
  const create = (Name: string, every: string) =>
    cluster.perform("service.create", {
      spec: {
        Name,
        Labels: { "fleet.schedule": `@every ${every}` },
        TaskTemplate: { ContainerSpec: { Image: "app:1" } },
      },
    });
  create("a", "1d");
  cluster.addNode("old", { Role: "manager", Description: { Levels: { kernel: 1, schedules: 1 } } });
  assert.throws(() => create("b", "24h"), /too old for schedules/);
  const change = (every: string) => {
    const { ID, Version, Spec } = cluster.store.byName("service", "a")!;
    const spec = { ...Spec, Labels: { "fleet.schedule": `@every ${every}` } };
    cluster.perform("service.update", { id: ID, version: Version.Index, spec });
  };
  change("24h");
  assert.throws(() => change("2d"), /too old for durations in days/);
});
