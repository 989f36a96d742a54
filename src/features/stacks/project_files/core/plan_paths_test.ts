import assert from "node:assert/strict";
import type { Node } from "@/src/model/nodes/node.ts";
import { configText } from "@/src/core/stack/write/config_text.ts";
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { exportStack } from "@/src/core/stack/write/export.ts";
import { placedFile } from "./placed_file.ts";
import { planPaths } from "./plan_paths.ts";
import type { Surroundings } from "./surroundings.ts";
import type { FoundPath } from "@/src/core/stack/project_files/project_paths.ts";
import { pack } from "@/src/model/project_files/packed_files.ts";
import { load, readPasted, web } from "@/src/core/stack/test_support.ts";

const nodes = ["h1", "h2"].map((ID) =>
  ({ ID, Spec: {}, Status: { State: "ready" }, Description: { Hostname: ID } }) as Node
);
const [ON_NODE, LAPTOP] = [{ here: nodes[0] }, { here: undefined }];
const FILE = { path: "", kind: "file", mode: 0, uid: 0, gid: 0, bytes: Uint8Array.of(1) } as const;
const SMALL: FoundPath = { state: "filled", packed: pack([FILE]).toBase64() };
const BIG: FoundPath = { state: "filled", obstacle: "has more than 4 MiB" };
const MISSING: FoundPath = { state: "missing" };
const OWN = "/var/lib/fleet-stacks/shop/d";

/** Plans one service for each mount, in a project whose folder is `/work`. */
async function plan(mounts: string[], found: FoundPath, more: Partial<Surroundings>) {
  const services = mounts.map((mount, i) => `  s${i}: { image: x, volumes: ["${mount}"] }\n`);
  const { file, remarks } = await load(`services:\n${services.join("")}`);
  const paths = [...remarks.binds!].map(([source, { isShort, isRelative }]) => (
    { ...found, source, isShort, ...(isRelative ? { relative: source.replace("/work", ".") } : {}) }
  ));
  const binds = planPaths(file, paths, {
    stack: "shop",
    nodes,
    running: [],
    used: [],
    ...LAPTOP,
    ...more,
  });
  const placed = placedFile(file, binds, new Map(paths.map(({ source }) => [source, ["part"]])));
  const text = binds.map(({ source, node, travels, creates }) =>
    [source, node, travels && "travels", creates && "created"].filter(Boolean).join(" ")
  ).join(", ");
  return { text, placed, running: desiredStack("shop", placed).services };
}

Deno.test("a path travels or stays, and the next deployment changes nothing", async () => {
  const cases: [string[], FoundPath, Partial<Surroundings>, string][] = [
    [["./d:/d"], MISSING, ON_NODE, "/work/d h1 created"],
    [["./d:/d"], SMALL, ON_NODE, "/work/d h1"],
    [["./d:/d:ro"], SMALL, ON_NODE, "travels"],
    [["./d:/d:ro"], BIG, ON_NODE, "/work/d h1"],
    [["./d:/d:ro", "./d/in:/d"], SMALL, ON_NODE, "/work/d h1, /work/d/in h1"],
    [["/etc/timezone:/z:ro"], MISSING, ON_NODE, "/etc/timezone created"],
    [["./d:/d"], MISSING, LAPTOP, `${OWN} created`],
    [["./d:/d"], SMALL, LAPTOP, `${OWN} travels created`],
    [["./d:/d:ro", "./d:/d"], MISSING, LAPTOP, `${OWN} h1 created, ${OWN} h1 created`],
    [["/mnt/films:/d:ro"], MISSING, LAPTOP, "/mnt/films"],
  ];
  for (const [mounts, found, where, expected] of cases) {
    const { text, running, placed } = await plan(mounts, found, where);
    assert.equal(text, expected);
    const later = where.here && found === MISSING ? BIG : found;
    assert.deepEqual((await plan(mounts, later, { ...where, running })).running, running);
    assert.deepEqual((await readPasted("shop", configText(placed))).desired.services, running);
  }
});

Deno.test("a large folder or a database on a laptop is refused", async () => {
  await assert.rejects(plan(["./d:/d:ro"], BIG, LAPTOP), /\.\/d, which has more than 4 MiB/);
  await assert.rejects(plan(["./d:/d"], { ...SMALL, hasDatabase: true }, LAPTOP), /a database/);
});

Deno.test("a stack keeps its data when another machine deploys it, also after its removal", async () => {
  const after = async (found: FoundPath, more: Partial<Surroundings>) =>
    (await plan(["./d:/d"], found, more)).text;
  const { running } = await plan(["/srv/shop/d:/d"], BIG, ON_NODE);
  assert.equal(await after(SMALL, { running }), "/srv/shop/d h1");
  assert.equal(await after(SMALL, { running, here: nodes[1] }), "/srv/shop/d h1");
  // A second folder on the same node may be a copy of the project.
  for (const found of [MISSING, BIG]) {
    await assert.rejects(
      after(found, { running, ...ON_NODE }),
      /in \/srv\/shop\/d, but .* \/work\/d/,
    );
  }
  const gone = ["/srv/shop/d"];
  assert.equal(await after(BIG, { running, gone, ...ON_NODE }), "/work/d h1", "it was moved");
  const used = (...names: string[]) =>
    names.map((Name) => ({ Name, Node: "h2", UsedBy: ["shop_s0.1"] }));
  assert.equal(await after(MISSING, { used: used("/a/b/d", "/a/d") }), "/a/d created");
  assert.equal(await after(MISSING, { used: used(OWN), ...ON_NODE }), `${OWN} created`);
});

Deno.test("an app that has moved keeps its data when its project's folder is renamed", async () => {
  const [Source, Node] = ["/srv/shop/d", "h1"];
  const { running } = await plan([`${Source}:/d`], BIG, ON_NODE);
  const folders = [{ Service: "shop_s0", Target: "/d", Source, Path: "./d", Node }];
  // The project has no data after a move, and old data after a failover.
  for (const found of [MISSING, BIG]) {
    for (const Name of [Source, "/srv/shop"]) {
      const used = [{ Name, Node: "h2", UsedBy: ["shop_s0.1"] }];
      const around = { ...ON_NODE, folders, used, gone: [Source] };
      for (const more of [around, { ...around, running }]) {
        assert.match((await plan(["./d:/d"], found, more)).text, /^\/srv\/shop\/d /);
      }
    }
  }
});

Deno.test("the options of mounts reach the spec, and survive an export", async () => {
  const { file } = await load(web(`    use_api_socket: true
    volumes:
      - /a:/a:Z,rslave,cached
      - { type: bind, source: /b, target: /b, bind: { recursive: disabled } }
      - { type: volume, target: /c, volume: { nocopy: true, labels: { k: v } } }
`));
  const { services } = desiredStack("shop", file);
  const container = services[0]!.TaskTemplate!.ContainerSpec!;
  assert.equal(container.Labels!["io.fleet.relabel"], '{"/a":"Z"}');
  assert.deepEqual(
    container.Mounts!.map((one) => one.BindOptions ?? one.VolumeOptions ?? one.Source),
    [
      { Propagation: "rslave" },
      { NonRecursive: true },
      { NoCopy: true, Labels: { k: "v" } },
      "/var/run/docker.sock",
    ],
  );
  const text = configText(exportStack("shop", { services, networks: {}, configs: {} }));
  const { desired } = await readPasted("shop", text);
  assert.deepEqual(desired.services[0]!.TaskTemplate!.ContainerSpec, container);
});
