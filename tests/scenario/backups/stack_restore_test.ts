import assert from "node:assert/strict";
import { foldersToSpare } from "@/src/features/backups/files/core/put_checks.ts";
import { beginAfterLoss } from "@/src/features/backups/recovery/core/total_loss.ts";
import { restoreShares } from "@/src/features/backups/restore/core/restore_shares.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { FleetError } from "@/src/base/errors.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { dueFailovers } from "@/src/core/data/failover/failovers.ts";
import { orchestrate } from "@/src/core/orchestrator/orchestrate.ts";
import { waitsFor } from "@/src/core/scheduler/dependencies.ts";
import { dropJobRecords } from "@/src/features/backups/jobs/core/job_ends.ts";
import { planAsideRestore } from "@/src/features/backups/restore/core/aside_plan.ts";
import { planRestores } from "@/src/features/backups/restore/core/restore_plan.ts";
import { formerAddressOf } from "@/src/model/networks/former_addresses.ts";
import { subnetOf } from "@/src/model/networks/network.ts";
import { urgencyOf } from "@/src/features/backups/recovery/core/state_changes.ts";
import type { PlannedRestore } from "@/src/features/backups/records/model/snapshot.ts";
import { timeText } from "@/src/model/meta.ts";
import { nodeRemoval } from "@/src/model/nodes/node_removal.ts";
import { withStop } from "@/src/model/services/stopped.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import { SHOP, shopFile, stackDataWorld } from "../volumes/stack_data_world.ts";
import { advanceOperations } from "@/src/features/stacks/operations/core/records.ts";
import { sentenceOf } from "@/src/features/history/core/sentence.ts";
import { newsOf } from "@/src/features/history/core/news.ts";
import { findDataJob } from "@/src/features/backups/records/model/data_job.ts";
import { putDeployment } from "@/src/features/stacks/records/core/deployment_job.ts";

const once = (image: string) => ({ image, deploy: { restart_policy: { condition: "none" } } });
const SERVERS = ["shop_app", "shop_db", "shop_web"];

/** `web` has started after `import`, `job` and `cache`. Since then, `cache` is stopped. */
async function shopWithJobs() {
  const world = await stackDataWorld();
  const { store, write, clock } = world;
  const done = { condition: "service_completed_successfully" };
  await world.deploy(shopFile("app:1", {
    import: once("complete"),
    broken: once("failed"),
    job: { image: "complete", deploy: { mode: "replicated-job" } },
    cache: { image: "cache" },
    web: {
      image: "web",
      depends_on: { import: done, job: done, cache: { condition: "service_started" } },
    },
  }));
  let ids = 0;
  /** Lets tasks start and end, and returns the services that have started. An image names its fate. */
  const run = async () => {
    const started: string[] = [];
    for (let turn = 0; turn < 8; turn++) {
      const services = [
        ...[...store.all("task")].map(({ ServiceID }) => ServiceID!),
        ...[...store.all("service")].map(({ ID }) => ID),
      ];
      for (const id of new Set(services)) {
        const situation = { view: store, nowMs: clock.now(), newId: () => `task${++ids}` };
        write((tx) => orchestrate(situation, id).changes.forEach((change) => tx.perform(change)));
      }
      for (const task of [...store.all("task")]) {
        if (task.DesiredState === "remove") write((tx) => tx.remove("task", task.ID));
        else if (
          !task.NodeID && !isTerminal(task.Status.State) && !waitsFor(store, task.ServiceID)
        ) {
          const State = (["complete", "failed"] as const).find((end) =>
            task.Spec.ContainerSpec!.Image!.startsWith(end)
          ) ?? "running";
          const RunningAt = timeText(clock.now());
          write((tx) =>
            tx.update("task", {
              ...task,
              NodeID: "node1",
              RunningAt,
              Status: { State, Timestamp: RunningAt },
            })
          );
          started.push(task.ServiceAnnotations!.Name!);
        }
      }
      write((tx) => advanceOperations({ tx, newId: () => `entry${++ids}` }));
      await clock.advance(200);
    }
    write((tx) =>
      [...tx.all("deployment")].forEach((one) => putDeployment(tx, { ...one, Step: "done" }))
    );
    return started.sort();
  };
  assert.equal((await run()).length, 7);
  const cache = store.byName("service", "shop_cache")!;
  write((tx) => tx.update("service", { ...cache, Spec: withStop(cache.Spec) }));
  await run();
  await world.ask(`${SHOP}/backup`, {});
  return { ...world, run };
}

Deno.test("a restore starts only what ran at the backup, also after an earlier restore", async () => {
  using world = await shopWithJobs();
  for (const _ of [1, 2]) {
    const { Lines, ID } = await world.ask(`${SHOP}/restore`, {});
    assert(Lines.includes("service shop_import: had ended, and does not run again"));
    assert.deepEqual(await world.run(), SERVERS);
    assert.deepEqual([world.state().LastRestore?.ID, world.state().LastRestore?.Problem], [
      ID,
      undefined,
    ]);
    await world.ask(`${SHOP}/backup`, {});
  }
});

Deno.test("the history does not call a restore a removal or a deployment", async () => {
  using world = await shopWithJobs();
  const told: string[] = [];
  world.store.onApply((changes) => told.push(...newsOf(changes, world.store, 0).map(sentenceOf)));
  await world.ask(`${SHOP}/restore`, {});
  await world.run();
  assert(told.includes("the app was stopped for the restore of a backup"), told.join("\n"));
  assert.doesNotMatch(told.join(), /taken down|deployed by/);
  assert.match(told.join(), /version \d is a restore by ann/);
});

Deno.test("a record of 0.3.0 repeats no finished work either, also if the stack is down", async () => {
  for (const isDown of [false, true]) {
    using world = await shopWithJobs();
    const { State: { Past: _, ...State }, ...record } = world.record();
    world.backups.at(-1)!.text = JSON.stringify({ ...record, State });
    if (isDown) await world.ask(`${SHOP}/down`, {}).then(world.run);
    const { Warnings } = await world.ask(`${SHOP}/restore`, {});
    assert.equal(/whether shop_broken had finished/.test(Warnings.join()), isDown);
    assert.deepEqual(await world.run(), [...SERVERS, "shop_broken"].sort());
  }
});

Deno.test("a restore that has stopped the app and replaced nothing gives it back as it was", async () => {
  for (const end of ["cancel", "failure"]) {
    using world = await shopWithJobs();
    const ids = () => [...world.store.all("service")].map(({ ID }) => ID).sort();
    const before = ids();
    world.hold("h3 complete");
    await world.ask(`${SHOP}/restore`, {});
    assert.deepEqual(await world.run(), []);
    assert(world.seen.includes("h2 complete"));
    await assert.rejects(world.deploy(), /restore/);
    if (end === "failure") world.fail("h3 complete");
    await world.lead();
    if (end === "cancel") await world.ask(`${SHOP}/cancel-job`, {});
    assert.deepEqual([await world.run(), ids()], [SERVERS, before]);
    assert.deepEqual(world.seen.filter((what) => /replace|drop/.test(what)).sort(), [
      "h2 drop",
      "h3 drop",
    ]);
  }
});

Deno.test("a restore whose replacement fails before the first file gives the app back", async () => {
  using world = await shopWithJobs();
  const services = () => [...world.store.all("service")].map(({ ID }) => ID).sort();
  const before = services();
  for (const node of ["h2", "h3"]) world.fail(`${node} replace`, "the repository is gone");
  world.fail("h3 data-untouched", "it does not answer");
  await world.ask(`${SHOP}/restore`, {});
  assert.deepEqual(await world.run(), []);
  await assert.rejects(world.ask(`${SHOP}/cancel-job`, {}), /has begun to replace/);
  world.before.delete("h3 data-untouched");
  await world.clock.advance(15_000);
  assert.deepEqual([await world.run(), services()], [SERVERS, before]);
  assert.match(world.state().LastRestore!.Problem!, /the repository is gone/);
});

Deno.test("after a power cut, a restore that has replaced nothing can be cancelled again", async () => {
  for (const path of [SHOP, "/fleet/volumes/shop_db"]) {
    using world = await shopWithJobs();
    const isVolume = path !== SHOP;
    const Parts = [{ Name: "shop_db", Snapshot: "11111111", Time: "", Slots: ["shop_db.1"] }];
    for (const node of ["h2", "h3"]) world.hold(`${node} replace`);
    await world.ask(`${path}/restore`, isVolume ? { Node: "h3", Parts } : {});
    await world.run();
    await assert.rejects(world.ask(`${path}/cancel-job`, {}), /has begun to replace/);
    world.hold("h3 complete");
    await world.lead();
    await world.ask(`${path}/cancel-job`, {});
    assert.equal(world.store.get("volume", "shop_db")!.Reserved, undefined);
    if (!isVolume) assert.deepEqual(await world.run(), SERVERS);
  }
});

Deno.test("after an agent's restart, a restore that has replaced nothing can be cancelled, or goes on", async () => {
  for (const isCancelled of [true, false]) {
    using world = await shopWithJobs();
    const lost = Promise.withResolvers<never>();
    for (const node of ["h2", "h3"]) world.before.set(`${node} replace`, () => lost.promise);
    await world.ask(`${SHOP}/restore`, {});
    await world.run();
    await assert.rejects(world.ask(`${SHOP}/cancel-job`, {}), /has begun to replace/);
    const fetched = world.hold("h3 complete");
    for (const node of ["h2", "h3"]) world.before.delete(`${node} replace`);
    lost.reject(new FleetError("unavailable", "the agent restarts"));
    await world.clock.advance(5_000);
    assert.deepEqual(await world.run(), []);
    await (isCancelled ? world.ask(`${SHOP}/cancel-job`, {}) : fetched());
    assert.deepEqual(await world.run(), SERVERS);
    assert.equal(world.seen.includes("h3 replace"), !isCancelled);
  }
});

Deno.test("an interrupted node neither disturbs nor takes back the replacement on another one", async () => {
  using world = await shopWithJobs();
  const replaced = world.hold("h2 replace");
  world.before.set("h3 replace", () => {
    world.before.delete("h3 replace");
    return Promise.reject(new FleetError("unavailable", "the agent restarts"));
  });
  await world.ask(`${SHOP}/restore`, {});
  await world.run();
  await world.clock.advance(5_000);
  assert.deepEqual(world.seen.filter((what) => /untouched/.test(what)), ["h3 data-untouched"]);
  await replaced();
  assert.deepEqual(await world.run(), SERVERS);
  assert.equal(world.seen.filter((what) => what === "h3 complete").length, 1);
});

Deno.test("services do not come back on data that may be restored in part", async () => {
  for (const end of ["cancel", "recovery"]) {
    using world = await shopWithJobs();
    world.fail("h3 replace");
    await world.ask(`${SHOP}/restore`, {});
    await world.run();
    await world.clock.advance(15_000);
    assert.deepEqual(await world.run(), []);
    if (end === "recovery") world.write(dropJobRecords);
    else {
      world.write((tx) => tx.remove("node", "node3"));
      await world.ask(`${SHOP}/cancel-job`, {});
    }
    assert.deepEqual([world.job(), world.store.count("service")], [undefined, 0]);
  }
});

Deno.test("a restore pulls the images of then before it stops the app", async () => {
  using world = await shopWithJobs();
  const deploy = async (digit: string) => {
    await world.deploy(shopFile(`app:1@sha256:${digit.repeat(64)}`));
    const { ID } = world.store.byName("service", "shop_app")!;
    world.write((tx) => [...tx.tasksOfService(ID)].forEach(({ ID }) => tx.remove("task", ID)));
    await world.run();
  };
  await deploy("1");
  await world.ask(`${SHOP}/backup`, {});
  await deploy("2");
  world.fail("h1 update-image", "No such image");
  await world.ask(`${SHOP}/restore`, {});
  assert.deepEqual(await world.run(), []);
  assert.match(world.state().LastRestore!.Problem!, /shop_app .*fleet down.*No such image/);
  assert.match(world.image()!, /2{64}/);
  world.before.clear();
  await world.ask(`${SHOP}/restore`, {});
  await world.run();
  assert.match(world.image()!, /1{64}/);
});

Deno.test("a restore finds its port taken before it stops the app", async () => {
  using world = await shopWithJobs();
  const publish = async (port: number) => {
    await world.deploy(shopFile("app:1", { front: { image: "web", ports: [`${port}:80`] } }));
    await world.run();
  };
  await publish(8080);
  await world.ask(`${SHOP}/backup`, {});
  await publish(9090);
  world.answers.set("port-users", () => ({ "tcp/8080": "docker-proxy (pid 7)" }));
  await world.ask(`${SHOP}/restore`, {});
  assert.deepEqual(await world.run(), []);
  assert.match(
    world.state().LastRestore!.Problem!,
    /docker-proxy \(pid 7\) on h\d has port 8080, which shop_front needs, so nothing was changed/,
  );
  world.answers.set("port-users", () => ({}));
  await world.ask(`${SHOP}/restore`, {});
  assert((await world.run()).includes("shop_front"));
});

Deno.test("a restore stops no app whose engine has lost its firewall chains", async () => {
  using world = await shopWithJobs();
  await world.ask(`${SHOP}/backup`, {});
  world.answers.set("lacks-engine-chains", () => true);
  await world.ask(`${SHOP}/restore`, {});
  assert.deepEqual(await world.run(), []);
  assert.match(
    world.state().LastRestore!.Problem!,
    /Engine on h\d has lost its firewall chains.*nothing was stopped.*systemctl restart docker/,
  );
  world.answers.set("lacks-engine-chains", () => false);
  await world.ask(`${SHOP}/restore`, {});
  assert((await world.run()).includes("shop_web"));
});

Deno.test("a restore asks no node for an earlier build, which it gets only with a task", async () => {
  using world = await shopWithJobs();
  for (const digit of "12") {
    const [Name, Digest] = ["shop/app", `sha256:${digit.repeat(64)}`];
    const image = { Name, Digest, MediaType: "", Size: 1, Blobs: [], Manifests: [] };
    await world.backend.call("image.put", { image, nodeId: "node1" });
    await world.deploy(shopFile(`127.0.0.1:2378/${Name}@${Digest}`));
    const { ID } = world.store.byName("service", "shop_app")!;
    world.write((tx) => [...tx.tasksOfService(ID)].forEach(({ ID }) => tx.remove("task", ID)));
    await world.run();
    if (digit === "1") await world.ask(`${SHOP}/backup`, {});
  }
  world.fail("h1 update-image", "denied");
  await world.ask(`${SHOP}/restore`, {});
  await world.run();
  assert.match(world.image()!, /1{64}/);
});

Deno.test("a restore leaves the data and the projects of other stacks inside its folders alone", async () => {
  using world = await stackDataWorld();
  await world.deploy(shopFile("app:1", { files: { image: "files", volumes: ["/srv/apps:/srv"] } }));
  world.place("/srv/apps", { "shop_files.1": "node2" });
  world.place("/srv/apps/wiki", { "wiki_db.1": "node2" });
  world.place("/srv/apps/blog", { "blog_db.1": "node3" });
  await world.ask(`${SHOP}/backup`, {});
  assert.deepEqual((await world.ask(`${SHOP}/restore`, { DryRun: true })).Warnings, [
    "/srv/apps/wiki belongs to wiki_db, and stays as it is",
  ]);
  const part = world.record().Parts.find(({ Name }) => Name === "/srv/apps")!;
  const spared = (inner: string) =>
    foldersToSpare(world.store, { stack: "shop", nodeId: "node2" }, { part, inner })
      .map((folder) => folder.inner);
  assert.deepEqual([spared(""), spared("/wikis")], [["/wiki"], []]);
  assert.throws(() => spared("/wiki/a.txt"), /wiki belongs to wiki_db: restore that app/);

  await world.deploy(JSON.stringify({ services: { web: { image: "web" } } }), "", "site");
  world.write((tx) => {
    const Folder = {
      Path: "/srv/apps/site",
      Home: "/",
      Origin: { Node: "node2", IsTrusted: true },
    };
    tx.update("version", { ...versionInUse(tx, "site")!, Folder });
  });
  const sent = () =>
    restoreShares(world.store, [{ ...part, NodeID: "node2" }], { StartedAt: "" }, "shop")[0]!
      .request.ofOtherApps?.map(({ inner, isLost }) => `${inner} ${isLost}`);
  assert.deepEqual(sent(), ["/site false", "/wiki false"]);
  // On an empty machine, the node may bring all back.
  world.write((tx) => beginAfterLoss(tx, "node2", { snapshots: [], files: [] }));
  assert.deepEqual(sent(), ["/wiki true"]);
});

Deno.test("without room, a restore needs consent before anything stops, and says what it kept", async () => {
  using world = await shopWithJobs();
  world.disk.kept = "nothing";
  assert.match(
    (await world.ask(`${SHOP}/restore`, { DryRun: true })).Overwrites,
    /shop_db.* needs 3.* 1.* free/,
  );
  await world.ask(`${SHOP}/restore`, {});
  assert.deepEqual(await world.run(), []);
  assert.match(world.state().LastRestore!.Problem!, /--overwrite/);
  await world.ask(`${SHOP}/restore`, { Overwrite: true });
  assert.deepEqual(await world.run(), SERVERS);
  assert.match(world.state().LastRestore!.Note!, /shop_db.* were not kept/);
});

Deno.test("a restore that 0.3.0 has left stuck for room is finished by one with consent", async () => {
  using world = await shopWithJobs();
  world.fail("h3 replace");
  await world.ask(`${SHOP}/restore`, {});
  await world.run();
  // That release removed the services at once, and noted no past.
  world.write((tx) => {
    const { Past: _, ...job } = findDataJob(tx, world.job()!.ID)!;
    tx.update("job", job);
    for (const { ID } of [...tx.all("service")]) tx.remove("service", ID);
  });
  world.before.clear();
  world.disk.kept = "nothing";
  await world.lead();
  assert.match(world.job()!.Problem!, /--overwrite/);
  await world.ask(`${SHOP}/restore`, { Overwrite: true });
  assert.deepEqual(await world.run(), SERVERS);
});

Deno.test("a node is told of a folder inside another", async () => {
  using world = await stackDataWorld();
  const Parts = ["/srv/data", "/srv/data/db"].map((Name) => ({
    Name,
    Snapshot: "11111111",
    Time: "",
    Slots: [],
  }));
  await world.ask("/fleet/volumes/%2Fsrv%2Fdata/restore", { Node: "h2", Parts });
  assert.equal(world.store.get("volume", "/srv/data/db")!.LastRestore!.Bytes, 20);
});

Deno.test("a folder's set-aside data comes back with the other service's folder inside it", async () => {
  using world = await stackDataWorld();
  await world.deploy(shopFile("app:1", {
    outer: { image: "app:1", volumes: ["/srv/data:/data"] },
    inner: { image: "db:1", volumes: ["/srv/data/db:/db"] },
  }));
  let ids = 0;
  for (const { ID } of [...world.store.all("service")]) {
    const situation = { view: world.store, nowMs: world.clock.now(), newId: () => `task${++ids}` };
    world.write((tx) => orchestrate(situation, ID).changes.forEach((one) => tx.perform(one)));
  }
  world.place("/srv/data", { "shop_outer.1": "node2" });
  world.place("/srv/data/db", { "shop_inner.1": "node2" });
  const aside = { name: "/srv/data", time: "", nodeId: "node2", names: ["/srv/data"] };
  const [{ Parts, Warnings }] = planAsideRestore(world.store, aside).restores as [PlannedRestore];
  assert.deepEqual(Parts.map(({ Name, Slots }) => `${Name} ${Slots}`), [
    "/srv/data shop_outer.1",
    "/srv/data/db shop_inner.1",
  ]);
  assert.deepEqual(Warnings, []);
});

Deno.test("the plan of a move has the target's lack of room", async () => {
  using world = await stackDataWorld();
  world.fail("h1 data-room");
  const { Problems } = await world.ask(`${SHOP}/move`, { Node: "h1", DryRun: true });
  assert.deepEqual(Problems, ["h1: the disk is full"]);
});

Deno.test("a failover by hand is refused, and keeps its copy, if the data's disk lacks room", async () => {
  using world = await stackDataWorld();
  const Copies = [{ NodeID: "node2", From: "node3", At: timeText(world.clock.now()), Bytes: 1 }];
  const CopyPlan = { Count: 2, EveryMs: 60_000, TakeOverMs: 0 };
  world.write((tx) => tx.update("volume", { ...tx.get("volume", "shop_db")!, Copies, CopyPlan }));
  world.change("node3", () => ({ Status: { State: "down" } }));
  const before = world.store.get("volume", "shop_db");
  world.fail("h2 plan");
  await assert.rejects(world.ask("/fleet/volumes/shop_db/use-copy", {}), /h2: the disk is full/);
  assert.deepEqual(world.store.get("volume", "shop_db"), before);
});

Deno.test("the end of an import is saved for a recovery soon, unlike a server's", async () => {
  using world = await shopWithJobs();
  for (
    const [name, urgency] of [["shop_import", "soon"], ["shop_job", "soon"], ["shop_db", "never"]]
  ) {
    const [task] = world.store.tasksOfService(world.store.byName("service", name!)!.ID);
    const [previous, object] = (["running", "complete"] as const).map((State) => ({
      ...task!,
      Status: { State },
    }));
    assert.equal(
      urgencyOf({ op: "update", table: "task", object: object!, previous: previous! }),
      urgency,
    );
  }
});

/** The database was backed up on h3, and has moved to h2. */
async function movedShop(db: object = {}) {
  const world = await stackDataWorld();
  await world.deploy(shopFile("app:1", { db: { image: "db:1", volumes: ["db:/db"], ...db } }));
  await world.ask(`${SHOP}/backup`, {});
  await world.deploy();
  await world.ask(`${SHOP}/move`, { Node: "h2" });
  await world.clock.advance(30_000);
  assert.deepEqual(world.homes("shop_db"), ["shop_db.1 node2"]);
  return world;
}

Deno.test("a restore goes to the node that the data has moved to, also after fleet down", async () => {
  for (const isDown of [false, true]) {
    using world = await movedShop();
    if (isDown) await world.ask(`${SHOP}/down`, {});
    const saved = { ID: "a", Volume: "shop_db", Node: "h3", Slots: ["shop_db.1"], Time: "" };
    for (const wish of [{}, { names: ["shop_db"] }]) {
      const { restores } = planRestores(world.store, [saved], wish);
      assert.deepEqual(restores.map(({ Node }) => Node), ["h2"]);
    }
    world.seen.length = 0;
    const { Lines } = await world.ask(`${SHOP}/restore`, {});
    assert(Lines.includes("volume shop_db: restored on h2"), Lines.join());
    assert.deepEqual(world.seen.filter((what) => /replace/.test(what)), ["h2 replace"]);
    assert.deepEqual(world.homes("shop_db"), ["shop_db.1 node2"]);
  }
});

Deno.test("a restore's plan says if a copy has taken over on another node", async () => {
  using world = await movedShop();
  const { store, backend } = world;
  await backend.call("volume.update", { name: "shop_db", plan: { Count: 2 } });
  const copy = { NodeID: "node1", From: "node2", At: timeText(world.clock.now()), Bytes: 1 };
  await backend.call("volume.copied", { name: "shop_db", copy });
  await world.ask(`${SHOP}/down`, {});
  await backend.call("volume.report", { nodeId: "node2", volumes: ["shop_files", "shop_media"] });
  const lines = async () => (await world.ask(`${SHOP}/restore`, { DryRun: true })).Lines.join("\n");
  assert.match(await lines(), /^volume shop_db: restored on h2$/m);
  assert.deepEqual(dueFailovers(store, world.clock.now()).map(({ nodeId }) => nodeId), ["node1"]);
  await backend.call("volume.take-over", { name: "shop_db", nodeId: "node1", isDue: true });
  await backend.call("volume.taken-over", { names: ["shop_db"], nodeId: "node1" });
  assert.match(await lines(), /^volume shop_db: restored on h1, where its copy has taken over$/m);
});

Deno.test("a restore's plan says if constraints of then lead away from the present data", async () => {
  using world = await movedShop({ deploy: { placement: { constraints: ["node.hostname==h3"] } } });
  const { Warnings } = await world.ask(`${SHOP}/restore`, {});
  assert.deepEqual(Warnings, [
    "the present data of volume shop_db stays unused on h2, because in the backup shop_db.1 needs a node with node.hostname==h3",
  ]);
  assert.equal(placeOfSlot(world.store.get("volume", "shop_db"), "shop_db.1")?.NodeID, "node3");
});

Deno.test("a restore knows the name of a node that was removed", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  world.fail("h3 replace", "it is gone");
  await world.ask(`${SHOP}/restore`, {});
  world.write((tx) => {
    for (const change of nodeRemoval(tx, [tx.get("node", "node3")!], 0)) tx.perform(change);
  });
  await world.clock.advance(60_000);
  assert.equal(world.job()?.Problem, "h3 was removed from the cluster");
  const { Lines } = await world.ask(`${SHOP}/restore`, {});
  assert(Lines.includes("volume shop_db: restored on h1, because h3 is lost"), Lines.join());
});

Deno.test("the verdict on a deployment is saved for a recovery soon, unlike its progress", async () => {
  using world = await stackDataWorld();
  const previous = world.store.get("deployment", "shop.1")!;
  const urgency = (Result: typeof previous.Result) =>
    urgencyOf({ op: "update", table: "deployment", object: { ...previous, Result }, previous });
  assert.deepEqual([urgency("deploying"), urgency("converged")], ["later", "soon"]);
});

Deno.test("a restore keeps the address of a service for the one that it creates again", async () => {
  using world = await shopWithJobs();
  const network = () => world.store.byName("network", "shop_default")!;
  const Addr = subnetOf(network()).replace(/0\/\d+$/, "77");
  world.write((tx) => {
    const VirtualIPs = [{ NetworkID: network().ID, Addr: `${Addr}/24` }];
    tx.update("service", { ...tx.byName("service", SERVERS[0]!)!, Endpoint: { VirtualIPs } });
  });
  await world.ask(`${SHOP}/restore`, {});
  await world.run();
  assert.equal(formerAddressOf(network(), SERVERS[0]), Addr);
});
