import { rejects } from "node:assert/strict";
import type { Task } from "../../model/tasks/task.ts";
import type { EngineApi } from "./engine.ts";
import { checkOwnPaths, checkVolumes, type WantedMount } from "./volume_check.ts";

const STACK = { "com.docker.stack.namespace": "shop" };

/** Checks one mount against the volume that the engine has. */
const check = (VolumeOptions: WantedMount["VolumeOptions"], volume: object, Labels = {}) =>
  checkVolumes(
    { request: () => Promise.resolve(Response.json(volume)), socket: "" } as unknown as EngineApi,
    { ServiceAnnotations: { Name: "web", Labels } } as unknown as Task,
    [{ Type: "volume", Source: "data", ...(VolumeOptions ? { VolumeOptions } : {}) }],
    "h1",
    AbortSignal.timeout(5_000),
  );

Deno.test("a stack that names no volume driver can use a user's volume with another driver", async () => {
  await check({ Labels: STACK }, { Driver: "rclone", Options: { remote: "s3" }, Labels: null });
  await check({ Labels: STACK }, { Driver: "local", Options: { type: "nfs" }, Labels: {} });
  // The volume belongs to the stack, and was created from an earlier version of the stack's file.
  await rejects(
    check({ Labels: STACK }, { Driver: "rclone", Options: null, Labels: STACK }),
    /volume data on node h1 was made with other options \(driver rclone, not local\)/,
  );
  await rejects(
    check({ Labels: STACK, DriverConfig: { Name: "local" } }, { Driver: "rclone", Labels: {} }),
    /driver rclone, not local/,
  );
});

Deno.test("a volume that a deployer added is refused if it has a driver or options", async () => {
  const bound = { Driver: "local", Options: { o: "bind", device: "/etc" } };
  const mark = { "io.fleet.plain-volumes": "a,data" };
  await rejects(check(undefined, bound, mark), /only administrators/);
  await rejects(check({ Labels: STACK }, { Driver: "rclone" }, mark), /only administrators/);
  await check(undefined, { Driver: "local", Options: null }, mark);
  await check({ DriverConfig: { Options: bound.Options } }, bound, mark);
  // Services of administrators and of older versions have no mark.
  await check(undefined, bound);
});

Deno.test("a volume that a deployer added is refused if another project of Compose has made it", async () => {
  const of = (project: string) => ({ Labels: { "com.docker.compose.project": project } });
  const mark = { ...STACK, "io.fleet.plain-volumes": "data" };
  await rejects(check(undefined, of("shop_eu"), mark), /belongs to the project shop_eu/);
  await check(undefined, of("shop"), mark);
  await check(undefined, of("shop_eu"), STACK);
});

Deno.test("the refusal of other options shows only the values that everybody may see", async () => {
  const wanted = { device: "//nas/new", o: "username=ann,password=new-word" };
  const Options = { device: "//nas/old", o: "username=ann,password=old-word" };
  await rejects(
    check({ DriverConfig: { Options: wanted } }, { Driver: "local", Options }),
    /other options \(device=\/\/nas\/old, not device=\/\/nas\/new; another value of o\): /,
  );
});

Deno.test("no link leads a clone's mount out of its folder", async () => {
  const root = await Deno.makeTempDir();
  try {
    const folder = `${root}/clone`;
    await Deno.mkdir(`${folder}/data`, { recursive: true });
    await Deno.mkdir(`${root}/live`);
    const links = { inner: "data", outer: `${root}/live`, broken: `${root}/later` };
    for (const [name, target] of Object.entries(links)) {
      await Deno.symlink(target, `${folder}/${name}`);
    }
    const check = (path: string) => {
      const Mounts = [{ Source: `${folder}/${path}` }];
      const ContainerSpec = { Labels: { "io.fleet.clone": "sealed" }, Mounts };
      return checkOwnPaths({ Spec: { ContainerSpec } } as unknown as Task, folder);
    };
    for (const path of ["data", "inner", "inner/new", "new/deep"]) await check(path);
    for (const path of ["outer", "outer/new", "broken"]) {
      await rejects(check(path), /leads out of the clone/);
    }
  } finally {
    await Deno.remove(root, { recursive: true });
  }
});
