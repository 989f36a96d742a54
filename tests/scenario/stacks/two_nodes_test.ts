/** What a deployment says about data on two nodes, and what people hear of Compose's copies. */
import assert from "node:assert/strict";
import { newTask } from "@/src/core/orchestrator/new_task.ts";
import { newsOf } from "@/src/features/history/core/news.ts";
import { sentenceOf } from "@/src/features/history/core/sentence.ts";
import { copyProblems } from "@/src/features/volumes/guard/core/compose_copy_problems.ts";
import { World } from "./world.ts";

const file = (web: string) => ({
  "compose.yaml": `services:
  db: {image: "postgres:17", volumes: ["rows:/rows"]}
  web: {image: "app:1", ${web}}
volumes: {rows: , files: }
`,
});
const FILES = 'volumes: ["files:/files"]';

async function shop(): Promise<World> {
  const world = new World({ hasDisk: true });
  world.write(file(FILES));
  await world.fleet("up");
  return world;
}

function placeFiles(world: World, NodeID: string): void {
  world.change((tx) => {
    const files = tx.get("volume", "shop_files")!;
    tx.update("volume", { ...files, Places: [{ ...files.Places[0]!, NodeID }] });
  });
}

for (const web of [`${FILES}, network_mode: "service:db"`, 'volumes: ["files:/f", "rows:/r:ro"]']) {
  Deno.test(`up changes nothing until the data is on one node: ${web}`, async () => {
    await using world = await shop();
    world.change((tx) => {
      const node = tx.get("node", "node1")!;
      const Description = { ...node.Description, Hostname: "h2" };
      tx.create("node", { ...node, ID: "node2", Description });
    });
    placeFiles(world, "node2");
    world.write(file(web));
    assert.match(
      await world.refused("up"),
      /needs one node, but .* run "fleet volume move .*(shop_files h1|shop_rows h2)" first/,
    );
    placeFiles(world, "node1");
    await world.fleet("up");
  });
}

Deno.test("a stopped copy is a problem of its service, and one entry of the history", async () => {
  await using world = await shop();
  const { store } = world;
  const [db, web] = ["shop_db", "shop_web"].map((name) => store.byName("service", name)!);
  const previous = store.get("node", "node1")!;
  const copy = { Container: "shop-db-1", Data: "shop_rows", HasRun: true, Stays: false };
  // The node has no task of web.
  const StoppedCopies = [db!, web!].map(({ ID }) => ({
    ...copy,
    ServiceID: ID,
    At: db!.UpdatedAt,
  }));
  world.change((tx) => {
    const task = newTask({ view: tx, nowMs: tx.nowMs, newId: () => "t1" }, db!, { slot: 1 }, {});
    tx.create("task", { ...task, NodeID: "node1" });
    const Description = { ...previous.Description, Volumes: { StoppedCopies } };
    tx.update("node", { ...previous, Description });
  });
  assert.deepEqual([...copyProblems(store)].map(({ Page }) => Page), [`#/service/${db!.ID}`]);
  const object = store.get("node", "node1")!;
  const news = (previous: typeof object) =>
    newsOf([{ op: "update", table: "node", object, previous }], store, 0).map(sentenceOf);
  assert.deepEqual(news(previous), [
    "a second copy of shop_db was stopped on h1: Docker Compose's container shop-db-1 ran on volume shop_rows beside the service, so fleet removed it",
  ]);
  assert.deepEqual(news(object), []);
});
