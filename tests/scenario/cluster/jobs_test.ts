/** What all jobs share: the reservation, cancelling, and the problem of a job without progress. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { stalledJobs } from "@/src/features/jobs/listing.core.ts";
import type { CancelOutcome } from "@/src/features/jobs/listed_job.model.ts";
import { findCauses } from "@/src/features/notifications/core/causes.ts";
import { heldDeployment } from "@/src/features/updates/job/model/held_deployment.ts";
import type { Person } from "@/src/model/access/person.ts";
import { makeTask } from "../../support/make_task.ts";
import { SHOP, stackDataWorld } from "../volumes/stack_data_world.ts";
import { shopFile, withShop } from "../updates/update_world.ts";
import { putJob } from "@/src/core/control/jobs.ts";
import { putDeployment } from "@/src/features/stacks/records/core/deployment_job.ts";

const MINUTE = 60_000;
const DORA: Person = { id: "dora", name: "dora", role: "deployer", stacks: ["shop"] };
type World = Pick<Awaited<ReturnType<typeof stackDataWorld>>, "ask" | "store" | "clock">;

const cancel = async (world: World, person?: Person, body = {}) =>
  (await world.ask<CancelOutcome[]>(`${SHOP}/jobs/cancel`, body, person)).map(({ Sentence }) =>
    Sentence
  ).join("\n");
const stalls = ({ store, clock }: World) =>
  stalledJobs(store, clock.now()).map(({ Sentence, WayOut }) => `${Sentence}: ${WayOut}`).join(
    "\n",
  );

Deno.test("an update reserves its data until it ends", async () => {
  using world = await withShop();
  const db = () => world.store.get("volume", "shop_db")!;
  world.push(9);
  await world.ask(`${SHOP}/update`);
  await world.pass(60, () => world.job()?.Step === "judge");
  assert.deepEqual(db().Reserved?.Kind, "update");
  const volume = "/fleet/volumes/shop_db";
  for (const path of [`${volume}/reset`, `${volume}/cancel-job`, `${SHOP}/backup`]) {
    await assert.rejects(world.ask(path), /shop is being updated: .* fleet stack cancel shop/);
  }
  assert.equal(await world.ended(), "undone");
  assert.deepEqual([db().Job, db().Reserved, db().LastRestore?.Stack, world.runs()], [
    undefined,
    undefined,
    "shop",
    1,
  ]);
});

Deno.test("the schema keeps all of a stored deployment, and a damaged one changes nothing", async () => {
  using world = await withShop();
  world.push(2);
  world.hangsAt = "copy";
  await world.deploy(shopFile("app:latest", { environment: { A: "b" } }), { Safe: true });
  const job = world.job()!;
  assert.deepEqual(heldDeployment(job), JSON.parse(job.Wish!));
  world.write((tx) => putJob(tx, { ...job, Wish: '{"name":1}' }));
  world.lead();
  assert.deepEqual([await world.ended(), world.runs()], ["unchanged", 1]);
});

Deno.test("cancelling a stack ends the jobs of its volumes, but not for a deployer or a reader", async () => {
  using world = await stackDataWorld();
  const volumes = { db: { name: "shop_db", external: true } };
  world.hold("h3 backup-read");
  world.hold("h1 data-fetch");
  await world.ask("/fleet/volumes/shop_db/backup", {});
  await world.ask("/fleet/volumes/shop_files/move", { To: "h1" });
  await world.deploy(
    JSON.stringify({ services: { a: { image: "a", volumes: ["db:/db:ro"] } }, volumes }),
    "",
    "wiki",
  );
  assert.deepEqual(await world.ask("/fleet/stacks/wiki/jobs/cancel", {}), []);
  await assert.rejects(cancel(world, { ...DORA, stacks: ["wiki"] }), /may only change/);
  await assert.rejects(cancel(world, { ...DORA, role: "maintainer" }), /may not send/);
  assert.match(
    await cancel(world, DORA),
    /^The backup of shop_db continues; .*administrator\nThe move .* continues/,
  );
  assert.equal(await cancel(world, undefined, { IDs: ["an earlier job"] }), "");
  assert.match(
    await cancel(world),
    /^Cancelled the backup of shop_db: .*\nCancelled the move of shop_files/,
  );
  assert.deepEqual(await world.ask("/fleet/jobs"), []);
  await world.ask(`${SHOP}/backup`, {});
  assert.match(await cancel(world, DORA), /^Cancelled the backup of shop:/);
  await world.ask(`${SHOP}/move`, { Node: "h1" });
  assert.equal(await cancel(world), "Cancelled the move of shop: the data stays where it is");
  assert.deepEqual(await world.ask("/fleet/jobs"), []);
});

Deno.test("an update and its deployment are one job, whose way back must finish", async () => {
  using world = await withShop();
  world.push(2);
  await world.ask(`${SHOP}/update`);
  await world.pass(60, () => world.job()?.Step === "judge");
  world.hangsAt = "replace";
  assert.match(await cancel(world), /^Cancelled the update of shop: the stack goes back.*$/);
  await world.pass(240);
  assert.match(await cancel(world), /^The update of shop continues; .* let that finish$/);
  assert.match(stalls(world), /update of shop .* on h1 .*"Going back.*cannot be cancelled/);
});

Deno.test("an update that hangs is a problem and a notification, until it is cancelled", async () => {
  using world = await withShop();
  world.push(2);
  world.hangsAt = "copy";
  await world.ask(`${SHOP}/update`);
  await world.pass(170);
  assert.deepEqual(world.problems(), []);
  await world.pass(30);
  const [cause] = findCauses(world.store, world.problems()).causes;
  assert.match(
    `${cause?.Text} ${cause?.WayOut}`,
    /update of shop .* on h1 .*copying data.*fleet stack cancel shop/,
  );
  await cancel(world);
  assert.deepEqual(world.problems(), []);
  await world.pass(10);
  assert.equal(world.store.count("job"), 0);
});

Deno.test("a slow job and the job behind it raise no alarm, until the node only repeats itself", async () => {
  using world = await stackDataWorld();
  let say = (_: object) => {};
  world.before.set("h3 backup-read", (given) => new Promise(() => say = given));
  await world.ask("/fleet/volumes/shop_db/backup", {});
  await world.ask("/fleet/volumes/shop_files/backup", {});
  const pass = async (minutes: number, line: (minute: number) => object) => {
    for (let minute = 1; minute <= minutes; minute++) {
      say(line(minute));
      await world.clock.settle();
      await world.clock.advance(MINUTE);
    }
    return stalls(world);
  };
  const { index } = world.store;
  assert.equal(await pass(30, () => ({ Advanced: true })), "");
  assert.equal(await pass(10, (minute) => ({ Bytes: minute * 1e6 })), "");
  assert.equal(world.store.index, index);
  assert.match(
    await pass(3, () => ({ Bytes: 1e7 })),
    /^the backup of shop_db .* on h3 .*backup --cancel shop_db$/,
  );
  assert.equal(await pass(1, () => ({ Advanced: true })), "");
  world.hold("h3 backup-after");
  await world.ask("/fleet/volumes/shop_db/cancel-job", {});
  assert.match(
    await pass(4, () => ({})),
    /^the backup of shop_files.* on h3 .*waits for other backups/,
  );
});

Deno.test("retries are no progress", async () => {
  using world = await stackDataWorld();
  world.before.set(
    "h1 data-fetch",
    () =>
      new Promise((_, reject) =>
        world.clock.after(MINUTE, () => reject(new FleetError("timeout", "no answer")))
      ),
  );
  await world.ask(`${SHOP}/move`, { Node: "h1" });
  await world.clock.advance(4 * MINUTE);
  assert.match(stalls(world), /^the move of shop .* on h1 .*fleet stack cancel shop$/);
});

Deno.test("a deployment stalls while a node prepares its task without news", async () => {
  using world = await withShop();
  world.push(2);
  await world.deploy();
  const ServiceID = world.store.byName("service", "shop_app")!.ID;
  const task = makeTask("t", { ServiceID, NodeID: "node1", Status: { State: "preparing" } });
  world.write((tx) => tx.create("task", task));
  await world.clock.advance(4 * MINUTE);
  assert.match(stalls(world), /deployment of shop .* on h1 .*waits for shop_app/);
  const Status = { State: "preparing", Message: "pulling" } as const;
  world.write((tx) => tx.update("task", { ...tx.get("task", "t")!, Status }));
  assert.equal(stalls(world), "");
});

Deno.test("a move right after fleet up waits for the end of the deployment's watch", async () => {
  using world = await stackDataWorld();
  const change = (fields: object) =>
    world.write((tx) => putDeployment(tx, { ...[...tx.all("deployment")][0]!, ...fields }));
  const plan = () => world.ask(`${SHOP}/move`, { Node: "h1", DryRun: true });
  change({ Step: "judge" });
  assert.match((await plan()).Problems.join(), /shop is being deployed/);
  change({ ReachedAt: "2026-01-01T00:00:00Z" });
  const planned = plan();
  await world.clock.settle();
  change({ Step: "watch" });
  assert.deepEqual((await planned).Problems, []);
});
