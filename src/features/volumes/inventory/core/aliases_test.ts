import assert from "node:assert/strict";
import { DataCluster } from "@/tests/support/data_cluster.ts";
import { boundVolumes } from "./aliases.ts";
import { listVolumes } from "../../listing/volume_list.core.ts";
import { servicesWith } from "./volume_users.ts";

Deno.test("a volume with o=bind is its folder, unless its name means several things", async () => {
  const cluster = new DataCluster(["n1"], "stay");
  const add = (Name: string, device: string) => {
    const VolumeOptions = { DriverConfig: { Options: { type: "none", o: "bind", device } } };
    const Mounts = [{ Type: "volume" as const, Source: "bound", Target: "/data", VolumeOptions }];
    const TaskTemplate = { ContainerSpec: { Image: "good:1", Mounts } };
    cluster.addService({ Name, TaskTemplate }, Name);
  };
  add("db", "/srv/db/");
  cluster.put("n1", "bound");
  await cluster.run();
  const { store } = cluster;
  assert.deepEqual([...boundVolumes(store)], [["bound", "/srv/db"]]);
  assert.deepEqual(listVolumes(store).map((row) => [row.Name, row.Aliases]), [["/srv/db", [
    "bound",
  ]]]);
  assert.deepEqual(servicesWith(store, "/srv/db"), ["db"]);
  add("other", "/srv/other");
  assert.deepEqual([...boundVolumes(store)], []);
});
