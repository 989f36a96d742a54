import assert from "node:assert/strict";
import { VolumeWorld } from "@/tests/support/volume_world.ts";
import { timeText } from "@/src/model/meta.ts";
import { dueCopies } from "./due_copies.ts";
import { unwantedCopies } from "./unwanted_copies.ts";

Deno.test("a copy that can take over is kept before a newer copy that cannot", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const home = world.start("db");
  world.report(home, "data");
  world.call("volume.update", { name: "data", plan: { Count: 3 } });
  const [older, newer] = dueCopies(world.store, world.nowMs).map(({ to }) => {
    const copy = { NodeID: to, From: home, At: timeText(world.nowMs += 1_000), Bytes: 5 };
    world.call("volume.copied", { name: "data", copy });
    return to;
  });
  world.call("volume.update", { name: "data", plan: { Count: 2 } });
  const unwanted = () => unwantedCopies(world.store).map(({ nodeId }) => nodeId);
  assert.deepEqual(unwanted(), [older]);
  const task = [...world.store.all("task")][0]!;
  const Spec = { ...task.Spec, Placement: { Constraints: [`node.hostname != ${newer}`] } };
  world.apply({ op: "update", table: "task", object: { ...task, Spec } });
  assert.deepEqual(unwanted(), [newer]);
});
