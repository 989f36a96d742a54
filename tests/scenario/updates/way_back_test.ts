import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { clusterOf } from "@/src/model/view.ts";
import { currentDeployment } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { resultText } from "@/src/features/updates/job/model/update_texts.ts";
import {
  jobMigration,
  pastMigration,
  rollbackMigration,
} from "@/src/features/updates/job/core/migration.ts";
import { shopFile, withShop } from "./update_world.ts";
import { VALUES_HEADER } from "@/src/api/sight/values.ts";
import { historyEntriesOfUpdate } from "@/src/features/updates/core/events.ts";
import { originalsOn } from "@/src/model/project_files/originals.ts";
import type { Person } from "@/src/model/access/person.ts";

const UNDO = "/fleet/stacks/shop/update/undo";

/** The import has the app's image, so the update runs it a second time. */
async function updatedTo(version: number, deploy = {}) {
  const file = JSON.parse(shopFile());
  file.services.import = { image: "app:latest", deploy };
  const world = await withShop(JSON.stringify(file));
  world.push(version);
  await world.ask("/fleet/stacks/shop/update");
  return world;
}

Deno.test("neither an undo nor a rollback repeats an import, also with a checkpoint of 0.3.0", async () => {
  for (const deploy of [{}, { mode: "replicated-job" }]) {
    for (const [version, isOld] of [[7, false], [7, true], [2, false], [2, true]] as const) {
      using world = await updatedTo(version, deploy);
      await world.pass(60, () => world.job()?.Step === "judge");
      const { Before: { Past: _, ...Before }, ...job } = world.job()!;
      if (isOld) {
        world.write((tx) => {
          tx.remove("job", job.ID);
          tx.update("update", { ...world.state()!, Job: { ...job, Before } });
          pastMigration.convert(tx, tx.get("update", "shop") as never);
          jobMigration.convert(tx, tx.get("update", "shop") as never);
        });
      }
      if (await world.ended() === "updated") await world.ask(UNDO).then(world.ended);
      assert.deepEqual([world.runs(), world.seen.filter((what) => what === "import").length], [
        1,
        2,
      ]);
      assert.equal(currentDeployment(world.store, "shop")?.Result, "converged");
    }
  }
});

Deno.test("a rollback to a stored checkpoint of 0.3.0 repeats no import after the migration", async () => {
  using world = await updatedTo(2);
  await world.ended();
  const { Past: _, ...Checkpoint } = world.state()!.Checkpoint!;
  world.write((tx) => tx.update("update", { ...world.state()!, Checkpoint }));
  world.write((tx) => pastMigration.convert(tx, world.state() as never));
  await world.ask(UNDO).then(world.ended);
  assert.equal(world.seen.filter((what) => what === "import").length, 2);
});

Deno.test("a rollback of 0.3.0 that the upgrade has cut off goes on after the migration", async () => {
  using world = await updatedTo(2);
  await world.ended();
  await world.ask(UNDO);
  const { StartedAt: _, ...job } = world.job()!;
  world.write((tx) => {
    tx.remove("job", job.ID);
    tx.update("update", { ...world.state()!, Job: { ...job, IsRollback: true } });
    rollbackMigration.convert(tx, tx.get("update", "shop") as never);
    jobMigration.convert(tx, tx.get("update", "shop") as never);
  });
  assert.ok(world.job()!.StartedAt);
  await world.ended();
  assert.equal(world.runs(), 1);
});

Deno.test("an undo gives no consent to delete files, and goes on once there is room", async () => {
  using world = await updatedTo(9);
  world.disk.kept = "nothing";
  await world.pass(300, () => world.job()?.Problem);
  assert(world.problems().some(({ Kind }) => Kind === "update-stuck"));
  world.disk.kept = "changes";
  assert.equal(await world.ended(), "undone");
  assert.match(resultText(world.state()!.Last!), /that differed are set aside/);
});

Deno.test("only people who may read the data see the names of the files that an undo sets aside", async () => {
  const volumes = ["media:/media", "/srv/films:/films"];
  using world = await withShop(shopFile("app:latest", { volumes }));
  world.write((tx) =>
    tx.create("volume", { ...tx.get("volume", "shop_media")!, ID: "/srv/films" })
  );
  world.disk.added = { count: 2, names: ["divorce.pdf"] };
  world.push(9);
  await world.ask("/fleet/stacks/shop/update");
  assert.equal(await world.ended(), "undone");
  for (
    const told of [world.problems(), historyEntriesOfUpdate({ object: world.state() } as never)]
  ) {
    assert.doesNotMatch(JSON.stringify(told), /divorce/);
    assert.match(JSON.stringify(told), /2 new files of volume shop_db are set aside/);
  }
  const namesFor = async (rights?: Pick<Person, "role" | "stacks">, headers = {}) => {
    const app = world.appOf("eve", rights && { id: "eve", name: "eve", ...rights });
    const text = await (await app(new Request("http://h1/fleet/updates", { headers }))).text();
    assert.match(text, /undone/);
    return text.split("divorce").length - 1;
  };
  assert.equal(await namesFor(), 3);
  assert.equal(await namesFor({ role: "administrator" }), 3);
  assert.equal(await namesFor({ role: "deployer", stacks: ["shop"] }), 2);
  assert.equal(await namesFor({ role: "deployer", stacks: ["blog"] }), 0);
  assert.equal(await namesFor({ role: "maintainer" }), 0);
  assert.equal(await namesFor({ role: "viewer" }), 0);
  assert.equal(await namesFor(undefined, { [VALUES_HEADER]: "none" }), 0);
});

Deno.test("the dry run of a safe update warns if its checkpoint lacks room", async () => {
  using world = await withShop();
  world.push(2);
  const dryRuns = [
    () => world.ask("/fleet/stacks/shop/update", { DryRun: true }),
    () => world.deploy(shopFile(), { DryRun: true, Safe: true }),
  ];
  for (const dryRun of dryRuns) {
    const failWith = (kind: "invalid" | "timeout") =>
      world.before = (what) => {
        if (what === "checkpoint-room") throw new FleetError(kind, "the node's reason");
      };
    failWith("invalid");
    assert.match(
      (await dryRun()).Warnings.join(),
      /will change nothing, because of .*the node's reason/,
    );
    failWith("timeout");
    assert.match((await dryRun()).Warnings.join(), /is not checked yet/);
  }
});

Deno.test("an undo tells the node which folder has the backup repository", async () => {
  using world = await updatedTo(9);
  world.write((tx) => {
    const repository = { URL: "/srv/backups", Password: "a long password", Env: {} };
    const CreatedAt = "2026-01-01T00:00:00Z";
    tx.update("cluster", { ...clusterOf(tx)!, BackupRepository: { ...repository, CreatedAt } });
  });
  assert.deepEqual([await world.ended(), world.disk.repository], ["undone", "/srv/backups"]);
});

Deno.test("a rollback that has replaced nothing leaves the app and its checkpoint", async () => {
  using world = await updatedTo(2);
  await world.ended();
  world.disk.kept = "nothing";
  world.seen.length = 0;
  assert.match((await world.ask(UNDO, { DryRun: true })).Overwrites, /needs 3/);
  await world.ask(UNDO);
  assert.deepEqual([await world.ended(), world.seen.includes("shop_app stops")], [
    "unchanged",
    false,
  ]);
  for (const kind of ["invalid", "conflict"] as const) {
    world.seen.length = 0;
    world.before = (what) => {
      if (what === "complete") throw new FleetError(kind, "no");
    };
    await world.ask(UNDO, { Overwrite: true });
    await world.pass(60, () => world.seen.includes("complete"));
    if (kind === "conflict") await world.ask("/fleet/stacks/shop/cancel");
    assert.deepEqual([await world.ended(), world.runs(), world.data.rows], [
      "unchanged",
      2,
      world.acknowledged,
    ]);
    assert(world.seen.includes("drop") && !world.seen.includes("import"));
  }
  world.before = () => {};
  await world.ask(UNDO, { Overwrite: true });
  assert.deepEqual([await world.ended(), world.runs()], ["rolled-back", 1]);
});

Deno.test("a rollback that leaves a read-only disk as it is counts as partial", async () => {
  using world = await updatedTo(2);
  await world.ended();
  world.disk.spared = [{ path: "/data/locked", why: "read-only" }];
  await world.ask(UNDO);
  assert.deepEqual([await world.ended(), world.state()!.Last!.IsPartial], ["rolled-back", true]);
});

Deno.test("a rollback that is stuck for room goes on with consent", async () => {
  using world = await updatedTo(2);
  await world.ended();
  world.before = (what) => void (what === "replace" && (world.disk.kept = "nothing"));
  await world.ask(UNDO);
  await world.pass(60, () => world.job()?.Problem);
  await world.ask(UNDO, { Overwrite: true });
  assert.deepEqual([await world.ended(), world.runs()], ["rolled-back", 1]);
});

Deno.test("an undo leaves the files in place that the old version had in place", async (t) => {
  const file = (version: number) =>
    JSON.stringify({
      ...JSON.parse(shopFile(`app:${version}`, { configs: ["users", "page"] })),
      configs: { users: { file: "/srv/shop/users" }, page: { file: "/srv/shop/page" } },
    });
  const from = (Node: string | undefined, page: string) => ({
    Path: "/srv/shop",
    Home: "/root",
    Node,
    Contents: { "config shop_users": btoa("ann"), "config shop_page": btoa(page) },
  });
  const updates = [
    { name: "a new image", Folder: from("node1", "1"), inPlace: ["/page", "/users"] },
    { name: "a new image and page", Folder: from("node1", "2"), inPlace: ["/page", "/users"] },
    { name: "from a laptop", Folder: from(undefined, "2"), inPlace: ["/page", "/users"] },
  ];
  for (const { name, Folder, inPlace } of updates) {
    await t.step(name, async () => {
      using world = await withShop();
      await world.deploy(file(1), { Folder: from("node1", "1") });
      await world.pass(8);
      world.push(9);
      await world.deploy(file(9), { Folder, Safe: true });
      assert.equal(await world.ended(), "undone");
      const task = [...world.store.tasksOfService(world.store.byName("service", "shop_app")!.ID)]
        .find(({ Status }) => Status.State === "running")!;
      assert.deepEqual(originalsOn("node1", task).map(({ Target }) => Target).sort(), inPlace);
    });
  }
});

Deno.test("a rollback with the data brings back no replaced secret", async () => {
  using world = await withShop();
  const file = JSON.parse(shopFile("app:latest", { secrets: ["word"] }));
  const Project = { Variables: [], Files: [{ Name: "word", Value: "leaked" }] };
  await world.deploy(JSON.stringify({ ...file, secrets: { word: { file: "word" } } }), { Project });
  await world.pass(15);
  world.push(2);
  await world.ask("/fleet/stacks/shop/update").then(world.ended);
  const { ID, Version } = world.store.byName("secret", "shop_word")!;
  await world.ask(`/fleet/secrets/${ID}/rotate?version=${Version.Index}`, { Data: btoa("fresh") });
  await world.pass(15);
  const { Warnings } = await world.ask(UNDO);
  assert.equal(await world.ended(), "rolled-back");
  const { Secrets } = world.store.byName("service", "shop_app")!.Spec.TaskTemplate!.ContainerSpec!;
  assert.equal(world.store.get("secret", Secrets![0]!.SecretID!)!.Spec.Data, btoa("fresh"));
  assert.match(Warnings.join(), /secret shop_word keeps its present value/);
});
