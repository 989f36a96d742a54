/** What the way back of a safe update does with files that were edited before the update. */
import assert from "node:assert/strict";
import { currentDeployment } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { copyIds, originalsOn } from "@/src/model/project_files/originals.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { shopFile, withShop } from "./update_world.ts";

type World = Awaited<ReturnType<typeof withShop>>;

/** The app mounts `page`, and the database mounts `users`. */
interface Files {
  readonly users: string;
  readonly page: string;
}

const FIRST: Files = { users: "ann bob", page: "fine" };
const WITHOUT_BOB: Files = { ...FIRST, users: "ann" };

/** A project on the node. A task crashes if it sees a file with the text `broken`. */
async function project({ hasData = true, app = {} } = {}) {
  const world = await withShop(shopFile("app:latest", {}, hasData));
  let onDisk = FIRST;
  const textsOf = (task: Task): Record<string, string> => {
    const inPlace = originalsOn("node1", task).map(({ Target }) => Target);
    const texts = [...copyIds(task.Spec.ContainerSpec)].map(([target, id]) => {
      const name = target.slice(1) as keyof Files;
      const copy = atob(world.store.get("config", id)!.Spec.Data!);
      return [name, inPlace.includes(target) ? onDisk[name] : copy];
    });
    return Object.fromEntries(texts);
  };
  const up = async (version: number, files: Files, more: object = { Safe: true }) => {
    const file = JSON.parse(shopFile(`app:${version}`, { configs: ["page"], ...app }, hasData));
    file.services.db.configs = ["users"];
    file.configs = { users: { file: "/srv/shop/users" }, page: { file: "/srv/shop/page" } };
    const Contents = {
      "config shop_users": btoa(files.users),
      "config shop_page": btoa(files.page),
    };
    const Folder = { Path: "/srv/shop", Home: "/root", Node: "node1", Contents };
    // A program reads its files when it starts.
    const started = new Set(runningTasks(world).map(({ ID }) => ID));
    world.crashes = (task) =>
      !started.has(task.ID) && Object.values(textsOf(task)).includes("broken");
    onDisk = files;
    world.push(version);
    return await world.deploy(JSON.stringify(file), { Folder, ...more });
  };
  await up(1, FIRST, {});
  await world.pass(20);
  const seen = (): Files => Object.assign({}, ...runningTasks(world).map(textsOf));
  return { world, up, seen, [Symbol.dispose]: world[Symbol.dispose] };
}

const runningTasks = (world: World): Task[] =>
  [...world.store.all("task")].filter(({ Status }) => Status.State === "running");

/** Waits for the end of the update, and returns the last verdict on its way back. */
async function verdictOnWayBack(world: World, outcome = "undone"): Promise<string | undefined> {
  assert.equal(await world.ended(), outcome);
  const deployment = () => currentDeployment(world.store, "shop");
  await world.pass(2_000, () => deployment()?.Step === "done");
  return deployment()?.Result;
}

async function assertBack(world: World, outcome = "undone"): Promise<void> {
  assert.deepEqual([await verdictOnWayBack(world, outcome), world.runs()], ["converged", 1]);
}

Deno.test("the undo of a new image keeps the edit of another service's file", async () => {
  using shop = await project();
  const { Warnings } = await shop.up(9, WITHOUT_BOB);
  await assertBack(shop.world);
  assert.deepEqual(shop.seen(), WITHOUT_BOB);
  assert.doesNotMatch(Warnings.join(), /takes them back/);
});

Deno.test("a rollback to the checkpoint keeps the edit", async () => {
  using shop = await project();
  await shop.up(2, WITHOUT_BOB);
  assert.equal(await shop.world.ended(), "updated");
  await shop.world.ask("/fleet/stacks/shop/update/undo");
  await assertBack(shop.world, "rolled-back");
  assert.deepEqual(shop.seen(), WITHOUT_BOB);
});

Deno.test("only the service that fails with its edit too comes back on the copy", async () => {
  for (const hasData of [true, false]) {
    using shop = await project({ hasData });
    await shop.up(2, { ...WITHOUT_BOB, page: "broken" });
    await assertBack(shop.world);
    assert.deepEqual(shop.seen(), WITHOUT_BOB);
  }
});

Deno.test("all services get their copies if the failing one has no edit", async () => {
  using shop = await project();
  await shop.up(2, WITHOUT_BOB);
  await shop.world.pass(60, () => shop.world.job()?.Step === "judge");
  shop.world.crashes = (task) =>
    task.ServiceAnnotations!.Name === "shop_app" && shop.seen().users === "ann";
  await assertBack(shop.world);
  assert.deepEqual(shop.seen(), FIRST);
});

Deno.test("a way back that fails with the copies too ends as failed", async () => {
  using shop = await project();
  await shop.up(2, { users: "ann", page: "new" });
  await shop.world.pass(60, () => shop.world.job()?.Step === "judge");
  shop.world.crashes = (task) => task.ServiceAnnotations!.Name === "shop_app";
  assert.equal(await verdictOnWayBack(shop.world), "failed");
});

Deno.test("an update of files alone goes back to the copies at once", async () => {
  using shop = await project();
  const { Warnings } = await shop.up(1, { ...FIRST, page: "broken" });
  assert.match(Warnings.join(), /the edits of \/srv\/shop\/page .* takes them back/);
  assert.equal(await shop.world.ended(), "undone");
  assert.deepEqual([shop.world.runs(), shop.seen()], [1, FIRST]);
});

Deno.test("a service that rolls back by itself does not return to the failed version", async () => {
  const app = { deploy: { update_config: { failure_action: "rollback" } } };
  for (const hasData of [true, false]) {
    using shop = await project({ app, hasData });
    await shop.up(2, { ...FIRST, page: "broken" });
    await verdictOnWayBack(shop.world);
    assert.deepEqual([shop.world.runs(), shop.seen()], [1, FIRST]);
  }
});
