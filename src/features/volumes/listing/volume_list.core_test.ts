import assert from "node:assert/strict";
import { VolumeWorld } from "@/tests/support/volume_world.ts";
import { timeText } from "@/src/model/meta.ts";
import { withBackupResult } from "@/src/features/backups/records/core/backup_results.ts";
import { listVolumes } from "./volume_list.core.ts";

function backUp(world: VolumeWorld, NodeID: string): string {
  const At = timeText(world.nowMs += 60_000);
  const before = world.store.get("volume", "data")!;
  const object = withBackupResult(world.store, before, { ID: At, NodeID, At });
  world.apply({ op: "update", table: "volume", object });
  return At;
}

function move(world: VolumeWorld, name: string, from: string, to: string): void {
  const { id } = world.call("volume.move", { name, from, to });
  world.call("volume.moved", { id, result: {} });
}

Deno.test("each row shows the backup of its own data, also after a move", () => {
  const world = new VolumeWorld("h1", "h2", "h3");
  const [first, second] = [world.start("db", 1), world.start("db", 2)];
  const third = ["h1", "h2", "h3"].find((id) => id !== first && id !== second)!;
  const backups = (...nodes: string[]) =>
    nodes.map((id) => listVolumes(world.store).find(({ NodeID }) => NodeID === id)!.BackupAt);
  world.report(third, "data");
  const early = backUp(world, first);
  assert.deepEqual(backups(first, second, third), [early, undefined, undefined]);
  const late = backUp(world, second);
  assert.deepEqual(backups(first, second, third), [early, late, undefined]);
  move(world, "data", first, third);
  assert.deepEqual(backups(third, second), [early, late]);
});

Deno.test("a moved folder's old path is not the service's data, even if it is still filled", () => {
  const [world, name] = [new VolumeWorld("h1", "h2"), "/srv/notes"];
  world.stay();
  const from = world.start("db", 1, name);
  const to = from === "h1" ? "h2" : "h1";
  const report = (nodeId: string, births: string[]) => {
    const data = births.map((birth) => ({ name, isShared: false, isEmpty: false, birth }));
    world.call("volume.report", { nodeId, volumes: [], exact: { data, folders: [name] } });
  };
  const rows = () => listVolumes(world.store).map(({ NodeID, Missing }) => [NodeID, Missing]);
  report(from, ["old"]);
  const [task] = world.store.all("task");
  world.apply({ op: "update", table: "task", object: { ...task!, DesiredState: "shutdown" } });
  move(world, name, from, to);
  report(to, ["new"]);
  // The node has not yet reported that the old task has ended.
  report(from, ["old"]);
  world.stopAll();
  assert.equal(world.start("db", 1, name), to);
  world.stopAll();
  world.lose(to);
  assert.match(world.start("db", 1, name), new RegExp(`/srv/notes on ${to}`));
  report(from, []);
  assert.deepEqual(rows(), [[to, undefined]]);
});

Deno.test("the refusals of a move call a folder a folder", () => {
  const [world, name] = [new VolumeWorld("h1", "h2"), "/srv/notes"];
  world.stay();
  const holder = world.start("db", 1, name);
  assert.throws(
    () => world.call("job.cancel", { name, of: "volume", kinds: ["move"] }),
    /no move of .+ is running/,
  );
  assert.throws(() => world.call("volume.move", { name, to: holder }), /\S+ is on h\d/);
});
