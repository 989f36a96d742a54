/** One plan has all refusals and questions of a deployment, and one request has the answers. */
import assert from "node:assert/strict";
import { World } from "./world.ts";

const file = (key: string, image: string, domain: string) => ({
  "compose.yaml": `services:
  db: {image: "${image}", volumes: [rows:/rows]}
  ${key}: {image: "app:1", x-domains: ["${domain}"]}
volumes: {rows: }
`,
});
const PROTECTED = file("web", "postgres:17", "old.example.com:80,allow=10.0.0.0/8");

/** The next `up` changes an image, and renames a protected service with its domain. */
async function withQuestions(): Promise<World> {
  const world = new World({ hasDisk: true });
  world.write(PROTECTED);
  await world.fleet("up");
  world.write(file("site", "postgres:18", "new.example.com:80"));
  world.requests.length = 0;
  return world;
}

const posts = (world: World) =>
  world.requests.filter((line) => line.startsWith("POST")).map((line) => line.split("/").at(-1));

Deno.test("without a terminal, one refusal has all reasons", async () => {
  await using world = await withQuestions();
  world.disk.delete("shop_rows");
  const text = await world.refused("up --yes");
  assert.match(text, /add --start-empty shop_rows.*would open new.example.com/);
  assert.deepEqual(posts(world), ["deploy"]);
});

Deno.test("a terminal gets all questions after one request, and answers with one", async () => {
  await using world = await withQuestions();
  world.disk.delete("shop_rows");
  await world.refused("up", { types: "y\nn\n" });
  world.requests.length = 0;
  // Without its data, the app has nothing for a checkpoint, so no safe update is offered.
  const text = await world.fleet("up", { types: "y\ny\n" });
  assert.match(text, /shop_rows of shop_db on h1 is missing[^]*would open new.example.com/);
  assert.doesNotMatch(text, /--safe/);
  assert.deepEqual(posts(world), ["deploy", "deploy"]);
});

Deno.test("the offer of a safe update needs no further request", async () => {
  await using world = await withQuestions();
  const text = await world.fleet("up", { types: "y\nn\n" });
  assert.match(text, /would open new.example.com[^]*A safe update \(--safe\)/);
  assert.deepEqual(posts(world), ["deploy", "deploy"]);
  world.requests.length = 0;
  await world.fleet("up", { types: "?\n" });
  assert.deepEqual(posts(world), ["deploy"]);
});
