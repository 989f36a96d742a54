/** Data belongs to the app that mounts it now. No job touches what an app has dropped. */
import assert from "node:assert/strict";
import { silentLogger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { isDropped } from "@/src/core/data/location/current_data.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { coverOf } from "@/src/features/updates/job/core/covered_data.ts";
import { stackDatasets } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { unwantedCopies } from "@/src/features/volumes/standby/core/unwanted_copies.ts";
import { Failovers } from "@/src/features/volumes/standby/leader/failovers.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { JobWatch } from "@/src/roles/manager/job_watch.ts";
import { SHOP, shopFile, stackDataWorld } from "./stack_data_world.ts";
import { Cluster } from "./standby_cluster.ts";

const FILES = "/srv/files";
const web = (mounts: string, keys = "") => ({ web: `volumes: [db:/d, ${mounts}], ${keys}` });
const BEFORE = web(`${FILES}:/f`);
const SHARED = web(`${FILES}:/f`, "deploy: {labels: {fleet.volumes.shared: /f}}");
const DROPPED = { web: "volumes: [db:/d]" };

const covered = async (services = BEFORE) => await (await new Cluster().up(services)).withStandby();
const dataOfApp = ({ store }: Cluster) => stackDatasets(store, "s").map(({ name }) => name);
const nodeOf = ({ store }: Cluster, name: string) =>
  placeOfSlot(store.get("volume", name), "s_web.1")?.NodeID;
const isFromCopy = ({ store }: Cluster) =>
  store.get("volume", FILES)!.Places.some(({ FromCopy }) => FromCopy);
const takeDown = (cluster: Cluster) =>
  cluster.perform("service.remove", { id: cluster.store.byName("service", "s_web")!.ID });

async function moveApp(cluster: Cluster, to: string): Promise<string[]> {
  const { Moves } = cluster.perform("stack.move", { name: "s", to });
  for (const { ID: id, Names } of Moves) {
    for (const name of Names) cluster.put(to, name);
    cluster.perform("volume.progress", { id, move: { Phase: "switch" } });
    await cluster.settleWithAgents();
    cluster.perform("volume.moved", { id, result: {} });
  }
  await cluster.run();
  return Moves.flatMap(({ Names }) => Names);
}

const CHANGES = {
  "dropped": DROPPED,
  "labelled as shared": SHARED,
  "read-only": web(`${FILES}:/f:ro`),
};

for (const [change, services] of Object.entries(CHANGES)) {
  for (const state of ["runs", "is down"]) {
    Deno.test(`no job touches a folder that is ${change}, while its app ${state}`, async () => {
      const cluster = await covered();
      cluster.put("n2", FILES);
      await cluster.up(services);
      if (state === "is down") takeDown(cluster);
      assert.deepEqual(cluster.sets(), ["s_db"]);
      assert.deepEqual(dataOfApp(cluster), ["s_db"]);
      assert.deepEqual(unwantedCopies(cluster.store).map(({ volume }) => volume), [FILES]);
      assert.deepEqual(await moveApp(cluster, "n2"), ["s_db"]);
    });
  }
}

Deno.test("a folder stays the app's data when the app also mounts the folder around it", async () => {
  const inner = `${FILES}/db`;
  const cluster = await covered(web(`${inner}:/i`));
  const nodeId = placeOfSlot(cluster.store.get("volume", inner), "s_web.1")!.NodeID;
  await cluster.up(web(`${FILES}:/f, ${inner}:/i`));
  assert.equal(isDropped(cluster.store, inner, nodeId), false);
  await cluster.up(BEFORE);
  assert.equal(isDropped(cluster.store, inner, nodeId), true);
});

Deno.test("an app that is down keeps its data", async () => {
  const cluster = await covered();
  takeDown(cluster);
  assert.deepEqual(cluster.sets(), [`${FILES} s_db`]);
  assert.deepEqual(dataOfApp(cluster), [FILES, "s_db"]);
});

Deno.test("a failover leaves a shared folder alone, although its old copy is still there", async () => {
  const cluster = await covered();
  await cluster.up(SHARED);
  await cluster.prepare();
  await cluster.cutPower();
  assert.equal(cluster.nodes(SHARED), "n2");
  assert.ok(!isFromCopy(cluster));
  // The app has written to the folder on n2, so it stays there without the label.
  await cluster.up(BEFORE);
  assert.deepEqual([cluster.nodes(BEFORE), nodeOf(cluster, FILES)], ["n2", "n2"]);
});

Deno.test("a folder that is dropped after the loss of its node holds up no failover", async () => {
  const cluster = await covered();
  cluster.lose("n1");
  await cluster.up(DROPPED);
  await cluster.cutPower();
  assert.deepEqual([cluster.nodes(DROPPED), isFromCopy(cluster)], ["n2", false]);
});

Deno.test("a folder's own copies do not replace it once it is shared, nor does it move", async () => {
  const cluster = await new Cluster().up({ web: `volumes: [${FILES}:/f]` });
  cluster.perform("volume.update", { name: FILES, plan: { Count: 2, TakeOverMs: 45_000 } });
  await cluster.prepare();
  await cluster.up({ web: `volumes: [${FILES}:/f], deploy: {labels: {fleet.volumes.shared: /f}}` });
  const refusal = /says that all nodes have \/srv\/files/;
  assert.throws(() => cluster.perform("volume.move", { name: FILES, to: "n2" }), refusal);
  cluster.lose("n1");
  assert.throws(() => cluster.perform("volume.take-over", { name: FILES, nodeId: "n2" }), refusal);
  await cluster.cutPower();
  assert.ok(!isFromCopy(cluster));
});

Deno.test("a folder that is labelled after the decision for a failover is not replaced", async () => {
  const cluster = await covered();
  cluster.lose("n1");
  cluster.perform("volume.take-over", { name: "s_db", nodeId: "n2" });
  await cluster.up(SHARED);
  const { store, clock } = cluster;
  const replaced: string[] = [];
  const work = new VolumeWork({
    ...{ store, clock, logger: silentLogger, nodeId: "n2" },
    jobWatch: new JobWatch({ clock }),
    perform: (method, args) => Promise.resolve(cluster.perform(method, args)),
    ask(_nodeId, path) {
      const request = new URLSearchParams(path.split("?")[1]).get("request");
      const parts: { name: string }[] = JSON.parse(request ?? "{}").parts ?? [];
      replaced.push(...parts.map(({ name }) => name));
      return Promise.resolve(resultLines(() => Promise.resolve([])));
    },
  });
  const leading = new AbortController();
  new Failovers(work, { random: new SeededRandom(1), onHeartbeat() {} }).start(leading.signal);
  await clock.advance(20_000);
  leading.abort();
  assert.deepEqual(replaced, ["s_db"]);
});

Deno.test("a move ends before it empties a folder that was dropped meanwhile", async () => {
  using world = await stackDataWorld();
  await world.deploy(shopFile("app:1", { cms: { image: "cms", volumes: [`${FILES}:/f`] } }));
  world.place(FILES, { "shop_cms.1": "node2" });
  const goOn = world.hold("h2 data-offer");
  await world.ask(`${SHOP}/move`, { Node: "h3" });
  const { Version, Spec, ID: id } = world.store.byName("service", "shop_cms")!;
  const spec = { ...Spec, TaskTemplate: { ContainerSpec: { Image: "cms" } } };
  await world.backend.call("service.update", { id, version: Version.Index, spec });
  await goOn();
  await world.clock.advance(30_000);
  assert.match(world.store.get("volume", FILES)!.LastMove!.Problem!, /no app keeps its data in/);
  assert.deepEqual(world.seen.filter((call) => /replace|data-leave/.test(call)), []);
});

Deno.test("a rollback after a move waits for the dropped data, even if its node was removed", async () => {
  const cluster = await covered(web("logs:/l"));
  await cluster.up(DROPPED);
  await moveApp(cluster, "n2");
  await cluster.up(web("logs:/l"));
  assert.match(cluster.nodes(BEFORE), /on different nodes \(s_db on n2, s_logs on n1\)/);
  await cluster.up(DROPPED);
  cluster.change(
    "s_web",
    (spec) => ({ ...spec, Labels: { ...spec.Labels, "io.fleet.rules": "" } }),
  );
  cluster.lose("n1");
  cluster.perform("node.remove", { id: "n1", force: true });
  await cluster.up(web("logs:/l"));
  assert.match(cluster.nodes(BEFORE), /waits for .*s_logs/);
});

Deno.test("a return to the outer folder after a move waits for the rest of that folder", async () => {
  const cluster = await covered({ web: `volumes: [${FILES}:/f]` });
  await cluster.up({ web: `volumes: [${FILES}/db:/f]` });
  await moveApp(cluster, "n2");
  await cluster.up({ web: `volumes: [${FILES}:/f]` });
  assert.match(cluster.advice("s_web"), /fleet volume move \/srv\/files\/db n1/);
});

Deno.test("a checkpoint has the data of the coming version", async () => {
  const cluster = await new Cluster().up(BEFORE);
  const specNow = () => cluster.store.byName("service", "s_web")!.Spec;
  const saved = (spec: ReturnType<typeof specNow>) =>
    coverOf(cluster.store, "s", [spec]).parts.map(({ Name }) => Name).sort();
  const withFolder = specNow();
  for (const services of Object.values(CHANGES)) {
    await cluster.up(services);
    const without = specNow();
    assert.deepEqual(saved(without), ["s_db"]);
    if (services !== SHARED) assert.deepEqual(saved(withFolder), [FILES, "s_db"]);
    await cluster.up(BEFORE);
    assert.deepEqual(saved(without), ["s_db"]);
  }
});

Deno.test("the copy of dropped data stays while a safe update may bring the old version back", async () => {
  const cluster = await covered();
  await cluster.up(DROPPED);
  cluster.write((tx) =>
    tx.update("service", { ...tx.byName("service", "s_web")!, Hold: "closed" })
  );
  assert.deepEqual(cluster.sets(), [`${FILES} s_db`]);
});
