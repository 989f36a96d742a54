/** Moves of a folder that lies inside or around another mounted folder. */
import assert from "node:assert/strict";
import { planDrainMove } from "@/src/features/volumes/moves/core/own_move_plans.ts";
import { Cluster } from "./standby_cluster.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { MovedData } from "@/src/features/volumes/moves/leader/moved_data.ts";
import { adoptCopies } from "@/src/features/volumes/standby/leader/adopt_copies.ts";
import { reservedMove } from "@/src/core/data/jobs/reservation.ts";

const ARR = { arr: "volumes: [/srv/lib:/lib]" };
const EMPTIES_PLEX =
  /plex_server would stay on n1 and lose \/srv\/lib\/tv: mount all of \/srv\/lib in it instead/;

const upPlex = (cluster: Cluster, mounts: string) =>
  cluster.up({ server: `volumes: [db:/config, ${mounts}]` }, "x:1", "plex");
const withPlex = async (mounts: string) => upPlex(await new Cluster().up(ARR), mounts);
const startMove = (cluster: Cluster) => cluster.perform("stack.move", { name: "s", to: "n2" });

async function move(cluster: Cluster): Promise<void> {
  for (const started of startMove(cluster).Moves) await finish(cluster, started);
}

async function finish(
  cluster: Cluster,
  { ID, Names }: { readonly ID: string; readonly Names: readonly string[] },
): Promise<void> {
  cluster.perform("volume.progress", { id: ID, move: { Phase: "switch" } });
  await cluster.run();
  for (const name of Names) cluster.put("n2", name);
  cluster.perform("volume.moved", { id: ID, result: {} });
  await cluster.run();
}

Deno.test("a folder stays while another app reads a part of it, and the way out moves both", async () => {
  const cluster = await withPlex("/srv/lib/tv:/tv:ro");
  assert.throws(() => startMove(cluster), EMPTIES_PLEX);
  assert.throws(() => cluster.perform("volume.move", { name: "/srv/lib" }), EMPTIES_PLEX);
  await upPlex(cluster, "/srv/lib:/lib:ro");
  await move(cluster);
  assert.deepEqual([cluster.nodes(ARR), ...cluster.places("plex_server")], ["n2", "n2"]);
});

Deno.test("a stopped reader keeps its folder too, also without data of its own", async () => {
  const cluster = await new Cluster().up(ARR);
  await cluster.up({ server: "volumes: [/srv/lib/tv:/tv:ro]" }, "x:1", "plex");
  cluster.scale("plex_server", 0);
  await cluster.run();
  assert.throws(() => startMove(cluster), EMPTIES_PLEX);
});

Deno.test("a folder stays while it has the data of an app that is down", async () => {
  const cluster = await new Cluster().up(ARR);
  await cluster.up({ pad: "volumes: [/srv/lib/pad:/d]" }, "x:1", "pad");
  cluster.perform("service.remove", { id: cluster.store.byName("service", "pad_pad")!.ID });
  await cluster.run();
  assert.throws(() => startMove(cluster), /\/srv\/lib\/pad on n1 belongs to pad/);
});

function deployFrom(cluster: Cluster, Stack: string, Path: string, Node: string): void {
  const Folder = { Path, Home: "/root", Origin: { Node, IsTrusted: true } };
  const facts = { Time: "", Author: "", File: "", Warnings: [], Output: "" };
  const version = { ...facts, ID: `${Stack}.1`, Stack, Number: 1, Folder };
  cluster.write((tx) => tx.create("version", version));
}

for (const node of ["n1", "n2"]) {
  Deno.test(`a move takes no project of another app on ${node} away`, async () => {
    const cluster = await new Cluster().up(ARR);
    deployFrom(cluster, "site", "/srv/lib/site", node);
    assert.throws(() => startMove(cluster), RegExp(`/srv/lib/site on ${node} belongs to site`));
  });
}

Deno.test("a failover leaves the project of another app on its node as it is", async () => {
  const cluster = await (await new Cluster().up(ARR)).withStandby();
  deployFrom(cluster, "site", "/srv/lib/site", "n2");
  await cluster.cutPower();
  const ask = (_: string, path: string) => {
    assert.match(
      decodeURIComponent(path),
      /"ofOtherApps":\[{"name":"\/srv\/lib","inner":"\/site"}/,
    );
    return Promise.resolve(resultLines(() => Promise.resolve([])));
  };
  const { store, clock } = cluster;
  const limits = { attempts: 1, retryMs: 0, stopMs: 0 };
  const link = { store, clock, ask, limits, signal: new AbortController().signal };
  await adoptCopies(link, { nodeId: "n2", at: "" }, ["/srv/lib"]);
});

async function callsToSource(cluster: Cluster): Promise<string[]> {
  const asked: string[] = [];
  const ask = (_: string, path: string) => {
    asked.push(path.split("?")[0]!);
    return Promise.resolve(resultLines(() => Promise.resolve(null)));
  };
  const clock = Object.assign(cluster.clock, { now: () => cluster.nowMs });
  const work = new VolumeWork({ store: cluster.store, clock, ask } as never);
  await new MovedData(work).askSources(new AbortController().signal);
  return asked;
}

Deno.test("a drain does not empty the project's folder", async () => {
  const cluster = await new Cluster().up(ARR);
  deployFrom(cluster, "s", "/srv/lib", "n1");
  const { id } = cluster.perform("volume.move", { name: "/srv/lib", to: "n2", isForDrain: true });
  await finish(cluster, { ID: id, Names: ["/srv/lib"] });
  assert.equal(cluster.nodes(ARR), "n2");
  assert.deepEqual(await callsToSource(cluster), []);
});

for (const project of ["/srv/lib", "/srv"]) {
  Deno.test(`a move empties a folder only if it is not the project's (${project})`, async () => {
    const cluster = await new Cluster().up(ARR);
    deployFrom(cluster, "s", project, "n1");
    const { Moves: [started], Lines, Warnings } = startMove(cluster);
    await finish(cluster, started!);
    assert.deepEqual(await callsToSource(cluster), project === "/srv" ? ["data-leave"] : []);
    assert.equal(/edits on n1 no longer reach/.test(Lines.join()), project !== "/srv");
    assert.deepEqual(Warnings, [], "a warning would make the command ask for consent");
  });
}

Deno.test("a drain takes no folder from a reader that waits for the node", async () => {
  const cluster = await (await withPlex("/srv/lib/tv:/tv:ro")).withStandby();
  cluster.set("n1", { Spec: { Availability: "drain" } });
  await cluster.run();
  const planning = { view: cluster.store, nowMs: cluster.nowMs, newId: () => "move" };
  const plan = planDrainMove(planning, "s", "n1");
  assert.match(plan.kind === "refused" ? plan.problem : plan.kind, EMPTIES_PLEX);
});

async function withGlobalReader(source: string, placement = ""): Promise<Cluster> {
  const cluster = await new Cluster().up(ARR);
  const server = `volumes: [${source}:/tv:ro], deploy: {mode: global, ${placement}}`;
  return await cluster.up({ server }, "x:1", "plex");
}

Deno.test("a global service keeps the part that it reads, but holds up no drain and no return", async () => {
  const cluster = await withGlobalReader("/srv/lib/tv");
  assert.throws(() => startMove(cluster), EMPTIES_PLEX);
  assert.throws(() => cluster.perform("volume.move", { name: "/srv/lib" }), EMPTIES_PLEX);
  const planning = { view: cluster.store, nowMs: cluster.nowMs, newId: () => "move" };
  await cluster.withStandby();
  const plan = planDrainMove(planning, "s", "n1");
  assert(plan.kind === "ready");
  cluster.store.apply(cluster.store.index + 1, plan.tx.changes());
  await finish(cluster, { ID: "move", Names: ["/srv/lib"] });
  assert.equal(cluster.nodes(ARR), "n2");
  assert.equal(cluster.perform("stack.move", { name: "s", to: "n1" }).Moves.length, 1);
});

Deno.test("a global service that reads all of a folder must run on the target too", async () => {
  const pinned = await withGlobalReader("/srv/lib", "placement: {constraints: [node.id==n1]}");
  assert.throws(() => startMove(pinned), /lose \/srv\/lib: let its constraints allow n2/);
  const cluster = await withGlobalReader("/srv/lib");
  await move(cluster);
  assert.equal(cluster.nodes(ARR), "n2");
});

Deno.test("data that no node can take names the reason", async () => {
  const arr = `${ARR.arr}, deploy: {placement: {constraints: [node.id==n1]}}`;
  const cluster = await new Cluster().up({ arr });
  assert.throws(
    () => cluster.perform("volume.move", { name: "/srv/lib", isForDrain: true }),
    /no other node can take \/srv\/lib[:;] .*node.id==n1.* n2/,
  );
});

Deno.test("a reader of a part holds up no failover", async () => {
  const cluster = await (await withPlex("/srv/lib/tv:/tv:ro")).withStandby();
  await cluster.cutPower();
  assert.equal(cluster.nodes(ARR), "n2");
});

for (const mounts of ["/srv:/all:ro", "/:/all:ro", "/srv/lib:/lib:ro, /srv/lib/tv:/tv:ro"]) {
  Deno.test(`a reader with ${mounts} holds up no move`, async () => {
    const cluster = await withPlex(mounts);
    await move(cluster);
    assert.equal(cluster.nodes(ARR), "n2");
  });
}

Deno.test("data inside a read-only mount of its own service moves once that is writable", async () => {
  const php = (mode: string) => ({ php: `volumes: [/srv/src:/src${mode}, /srv/src/up:/src/up]` });
  const cluster = await new Cluster().up(php(":ro"));
  assert.throws(
    () => startMove(cluster),
    /s_php mounts \/srv\/src read-only around \/srv\/src\/up, .*: make that mount writable/,
  );
  await cluster.up(php(""));
  await move(cluster);
  assert.deepEqual(cluster.places("s_php"), ["n2"]);
});

Deno.test("data moves alone out of a read-only mount that all nodes have", async () => {
  const mounts = "volumes: [/srv/src:/src:ro, /srv/src/up:/src/up]";
  const php = `${mounts}, deploy: {labels: {fleet.volumes.shared: /src}}`;
  const cluster = await new Cluster().up({ php });
  await move(cluster);
  assert.deepEqual(cluster.places("s_php"), ["n2"]);
  assert.equal(cluster.store.get("volume", "/srv/src")?.LastMove, undefined);
});

/** `web` reads a part of the folder of `app`. The label is that of `fleet up`. */
function withPartReader(mounts = "", placement = ""): Promise<Cluster> {
  const folders = JSON.stringify({ "/srv/d/static": "n1", "/srv/films": "n1" });
  const deploy = `deploy: {labels: {io.fleet.folders: '${folders}'}, ${placement}}`;
  const web = `volumes: [/srv/d/static:/s:ro, ${mounts}], ${deploy}`;
  return new Cluster().up({ app: "volumes: [/srv/d:/d]", web });
}

Deno.test("a service that reads a part of its app's folder stops for the move, and follows", async () => {
  for (const mounts of ["", "logs:/logs"]) {
    const cluster = await withPartReader(mounts);
    const { id: ID } = cluster.perform("volume.move", { name: "/srv/d", to: "n2" });
    const Names = [...cluster.store.all("volume")].filter(reservedMove).map(({ ID }) => ID).sort();
    assert.deepEqual(Names, mounts ? ["/srv/d", "s_logs"] : ["/srv/d"]);
    cluster.perform("volume.progress", { id: ID, move: { Phase: "switch" } });
    await cluster.run();
    assert.notDeepEqual(cluster.places("s_web"), ["n1"]);
    await finish(cluster, { ID, Names });
    assert.equal(cluster.nodes({ app: "", web: "" }), "n2");
  }
});

Deno.test("a folder stays while a reader in its own app could not follow", async () => {
  const pinned = await withPartReader("", "placement: {constraints: [node.id==n1]}");
  assert.throws(() => startMove(pinned), /s_web reads a part of \/srv\/d: let its constraints/);
  const tied = await withPartReader("/srv/films:/f:ro");
  assert.throws(() => startMove(tied), /and needs \/srv\/films on n1/);
});

Deno.test("an app with a reader of a part of its folder has a standby, and fails over whole", async () => {
  for (const mounts of ["", "logs:/logs"]) {
    const cluster = await (await withPartReader(mounts)).withStandby();
    assert.equal(cluster.state()["State"], "ready");
    await cluster.cutPower();
    assert.equal(cluster.nodes({ app: "", web: "" }), "n2");
  }
});

Deno.test("a reader of a part waits until a failover has put the folder in place", async () => {
  const cluster = await (await withPartReader()).withStandby();
  cluster.lose("n1");
  await cluster.run();
  cluster.perform("volume.take-over", { name: "/srv/d", nodeId: "n2" });
  await cluster.run();
  assert.match(cluster.places("s_web")[0]!, /^waits/);
  cluster.put("n2", "/srv/d");
  cluster.perform("volume.taken-over", { names: ["/srv/d"], nodeId: "n2" });
  await cluster.run();
  assert.deepEqual(cluster.places("s_web"), ["n2"]);
});
