import assert from "node:assert/strict";
import type { EngineVolumes } from "./engine_volumes.ts";
import { type DataUser, LocalData } from "./local_data.ts";

const signal = new AbortController().signal;

Deno.test("only a container that writes to the data keeps it from being replaced", async () => {
  await using cleanup = new AsyncDisposableStack();
  const root = await Deno.realPath(await Deno.makeTempDir());
  cleanup.defer(() => Deno.remove(root, { recursive: true }));
  const folder = `${root}/apps/data`;
  await Deno.mkdir(`${folder}/child`, { recursive: true });
  await Deno.symlink(folder, `${root}/link`);
  const paths = { same: folder, link: `${root}/link`, child: `${folder}/child`, parent: root };
  const containers = Object.entries(paths).flatMap(([name, Source]) =>
    [true, false].map((RW) => (
      { Id: RW ? name : `${name}:ro`, Mounts: [{ Type: "bind", Source, Destination: Source, RW }] }
    ))
  );
  const ofVolume = { Id: "volume:ro", Mounts: [{ Type: "volume", Name: "db", RW: false }] };
  const engine = {
    containers: () => [...containers, ofVolume],
    ...{ list: () => [], all: () => [], taskOf: () => undefined, pidOf: () => Deno.pid },
  };
  const local = new LocalData(engine as unknown as EngineVolumes, "/agent");
  const data = [{ name: "db", folder, createdAt: "", labels: {}, isBound: true }];
  const names = (users: DataUser[]) => users.map(({ name }) => name).join(" ");
  await Deno.writeTextFile(`${folder}/rows`, "");
  using _read = await Deno.open(`${folder}/rows`);
  using _beside = await Deno.create(`${folder}-beside`);
  assert.equal(names(await local.users(data, signal)), "same link child");
  assert.equal(names(await local.writers(data, signal)), "same link child parent");
  using _written = await Deno.create(`${folder}/upload`);
  assert.equal(names(await local.users(data, signal)), "same link child parent");
  const described = await local.describe([paths.link, folder], signal);
  assert.deepEqual(described.map(({ path }) => path), [folder, undefined]);
});

Deno.test("a plain container owns its folder inside the data, also while it is stopped", async () => {
  const data = [{ name: "/srv/a", folder: "/srv/a", createdAt: "", labels: {}, isBound: true }];
  const ownerAmong = (sources: string[], { RW = true, taskId = undefined as unknown } = {}) => {
    const Mounts = sources.map((Source) => ({ Type: "bind", Source, Destination: Source, RW }));
    const engine = {
      containers: (withStopped: boolean) =>
        withStopped ? [{ Id: "1", Names: ["/pad"], Mounts }] : [],
      list: () => [],
      taskOf: () => taskId,
    };
    return new LocalData(engine as unknown as EngineVolumes, "/agent").innerOwner(data, signal);
  };
  assert.deepEqual(await ownerAmong(["/srv/a/pad"]), { container: "pad", path: "/srv/a/pad" });
  assert.equal(await ownerAmong(["/srv/a/pad"], { RW: false }), undefined);
  assert.equal(await ownerAmong(["/srv/a/pad"], { taskId: "t" }), undefined);
  assert.equal(await ownerAmong(["/srv/a", "/srv/a/pad"]), undefined);
  assert.equal(await ownerAmong(["/srv", "/srv/ab"]), undefined);
});

Deno.test("the data of a volume whose folder is a link is behind that link", async () => {
  await using cleanup = new AsyncDisposableStack();
  const root = await Deno.realPath(await Deno.makeTempDir());
  cleanup.defer(() => Deno.remove(root, { recursive: true }));
  await Deno.mkdir(`${root}/moved`);
  await Deno.symlink("moved", `${root}/_data`);
  const volume = { name: "db", folder: `${root}/_data`, isBound: false };
  const engine = { find: () => volume, all: () => [{ name: "db", volume }] };
  const local = new LocalData(engine as unknown as EngineVolumes, "/agent");
  assert.equal((await local.find("db", signal)).folder, `${root}/moved`);
  await Deno.remove(`${root}/moved`);
  assert.deepEqual(await local.describe([], signal), []);
});
