import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import type { Mount } from "../containers/container_spec.ts";
import { dataNames, isDataName, writtenSources } from "./task_data.ts";

const taskWith = (...Mounts: Mount[]) => makeTask("t", { container: { Mounts } });
const bind = (Source: string): Mount => ({ Type: "bind", Source, Target: "/m" });
const withOptions = (Options: Record<string, string>): Mount => ({
  Type: "volume",
  Source: "v",
  VolumeOptions: { DriverConfig: { Options } },
});

Deno.test("folders of people are data, and the machine's own paths are not", () => {
  const data = ["/srv/db", "/etc/pihole", "/usr/local/app", "/var/lib/mysql", "/home/a/app.db"]
    .concat("/usr/src/app/data", "/usr/share/elasticsearch/data", "/run/media/a/disk/db");
  const system = ["/", "/etc", "/etc/localtime", "/var/run/x", "/dev/dri", "/lib/modules"];
  const odd = ["/opt/a.sock", "/var/lib/docker", "/srv/../etc", "/srv/a\nb", "/srv/db/", "a/b"];
  assert.deepEqual([...data, ...system, ...odd].filter(isDataName), data);
});

Deno.test("a folder has one name, and includes the task's folders inside it", () => {
  const task = taskWith(bind("/srv//app/"), bind("/srv/app/db"), bind("/srv/./app2"));
  assert.deepEqual(dataNames(task), ["/srv/app", "/srv/app2"]);
});

Deno.test("a volume that binds a folder is that folder, and one on NFS only stops first", () => {
  const bound = taskWith(withOptions({ type: "none", o: "rw,bind", device: "/srv/db" }));
  assert.deepEqual([dataNames(bound), writtenSources(bound.Spec)], [["/srv/db"], ["/srv/db"]]);
  const nfs = taskWith(withOptions({ type: "nfs", o: "addr=nas", device: ":/db" }));
  assert.deepEqual([dataNames(nfs), writtenSources(nfs.Spec)], [[], ["v"]]);
});
