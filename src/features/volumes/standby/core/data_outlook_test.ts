import assert from "node:assert/strict";
import { META, VolumeWorld } from "@/tests/support/volume_world.ts";
import { dataWait, waitsForOwnNode, waitsForPerson } from "@/src/model/data/data_waits.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { taskJson } from "@/src/core/projection/task.ts";
import { describeDataLeftBehind, type Parting } from "../../listing/left_behind.model.ts";
import { timeText } from "@/src/model/meta.ts";
import { roomFor } from "@/src/core/scheduler/carry.ts";
import { listVolumes } from "../../listing/volume_list.core.ts";

function worldWith(nodes: string[], { stays = true, Replicas = 1 } = {}) {
  const world = new VolumeWorld(...nodes);
  if (stays) world.stay();
  const Mounts = [{ Type: "volume" as const, Source: "data", Target: "/data" }];
  const TaskTemplate = { ContainerSpec: { Mounts } };
  const Spec = { Name: "db", TaskTemplate, Mode: { Replicated: { Replicas } } };
  world.apply({ op: "create", table: "service", object: { ...META, ID: "service-of-db", Spec } });
  const home = world.start("db");
  world.report(home, "data");
  const told = (parting: Parting) =>
    describeDataLeftBehind(listVolumes(world.store), home, { parting, nowMs: world.nowMs }).join(
      "\n",
    );
  return { world, home, told };
}

Deno.test("people are told what a service does without its node", () => {
  assert.match(worldWith(["h1", "h2"], { stays: false }).told("drain"), /db.1 will start empty/);
  assert.match(worldWith(["h1"], { Replicas: 0 }).told("drain"), /when its service is started/);
  const { world, home, told } = worldWith(["h1", "h2"]);
  assert.equal(told("remove"), `volume data stays on ${home}: db.1 will wait for it`);
  const NodeID = home === "h1" ? "h2" : "h1";
  const object = {
    ...world.store.get("volume", "data")!,
    CopyPlan: { Count: 2, EveryMs: 60_000, TakeOverMs: 300_000 },
    Copies: [{ NodeID, From: home, At: timeText(world.nowMs - 40_000), Bytes: 1 }],
  };
  world.apply({ op: "update", table: "volume", object });
  assert.match(told("remove"), /db.1 will start from the copy on h\d, now 40 s old$/);
  assert.match(told("leave"), /will start after 5 min from the copy/);
  assert.match(told("drain"), /will wait for it$/);
});

Deno.test("clients can tell the scheduler's reasons apart", () => {
  const { world } = worldWith(["h1"]);
  const waiting = (reason: string) => {
    const task = [...world.store.all("task")].findLast(({ Status }) => Status.Err === reason)!;
    return taskJson(world.store, task) as Task;
  };
  assert(waitsForOwnNode(waiting(world.start("db", 2))));
  world.stopAll();
  const node = world.store.get("node", "h1")!;
  world.apply({
    op: "update",
    table: "node",
    object: { ...node, Spec: { Availability: "drain" } },
  });
  assert(waitsForPerson(waiting(world.start("db"))));
  world.lose("h1");
  const down = waiting(world.start("db"));
  assert(dataWait(down) && !waitsForPerson(down), down.Status.Err);
});

Deno.test("scaling by load counts one replica with data for each node", () => {
  const { world } = worldWith(["h1", "h2", "h3"]);
  const [task] = world.store.all("task");
  assert.equal(roomFor(world.store, task!, 10, world.nowMs).more, 2);
});
