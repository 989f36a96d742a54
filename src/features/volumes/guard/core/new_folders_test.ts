import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { RULES_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { newFoldersOf } from "./new_folders.ts";

Deno.test("a node creates caches and folders on RAM disks, but no device or socket", () => {
  const Mounts = [
    ...["/srv/a:/cache", "/srv/b:/data", "/srv/ram:/logs", "/dev/shm/c:/logs", "/tmp:/tmp"],
    ...[
      "/dev/ttyUSB0:/dev/zigbee",
      "/run/docker.sock:/s",
      "/run/media/ann/disk:/d",
      "/srv/d:/cache:ro",
    ],
  ].map((text) => text.split(":")).map(([Source = "", Target = "", ro]) => ({
    Source,
    Target,
    ReadOnly: !!ro,
  }));
  const folders = (rules: string) => {
    const ServiceAnnotations = { Name: "app", Labels: { [RULES_LABEL]: rules } };
    const task = makeTask("t", { ServiceAnnotations, Spec: { ContainerSpec: { Mounts } } });
    return newFoldersOf(task, (path) => path === "/srv/ram")
      .map(({ path, isOnAnyDisk }) => isOnAnyDisk ? path : `${path} on RAM`);
  };
  assert.deepEqual(
    folders("compose"),
    ["/srv/a", "/srv/b on RAM", "/srv/ram", "/dev/shm/c on RAM", "/tmp on RAM", "/srv/d on RAM"],
  );
  assert.deepEqual(folders("swarm"), ["/srv/ram"]);
});
