import assert from "node:assert/strict";
import { engineCall } from "@/src/adapters/docker/engine.ts";
import { World } from "./world.ts";

const PATH = "/fleet/compose-projects";

/** Creates a container with Compose's labels, which are given without their prefix. */
async function composed({ engine }: World, labels: Record<string, string>, runs = true) {
  const all = Object.entries({ service: "web", oneoff: "False", ...labels });
  const Labels = Object.fromEntries(all.map(([key, text]) => [`com.docker.compose.${key}`, text]));
  const name = `c${engine.containers.size}`;
  const body = { Image: "busybox", Labels };
  await engineCall(engine, "POST", `/containers/create?name=${name}`, { body });
  if (runs) await engineCall(engine, "POST", `/containers/${name}/start`, {});
}

const inFolder = (project: string, folder: string, ...files: string[]) => ({
  project,
  "project.working_dir": folder,
  "project.config_files": files.map((file) => `${folder}/${file}`).join(),
});

Deno.test("the list of Compose's projects has the command that takes each over", async () => {
  await using world = new World();
  world.write({ "compose.yaml": "", "prod.yaml": "" }, "my shop");
  const folder = `${world.root}/my shop`;
  const shop = {
    ...inFolder("shop", folder, "compose.yaml", "prod.yaml"),
    "project.environment_file": `${folder}/prod.env`,
  };
  await composed(world, shop);
  await composed(world, shop);
  await composed(world, shop, false);
  await composed(world, { ...shop, oneoff: "True" });
  await composed(world, inFolder("blog", "/data/compose/7", "docker-compose.yml"), false);
  const { Projects: [blog, found, ...more], Silent } = await world.ask("GET", PATH);
  assert.deepEqual([more, Silent], [[], []]);
  assert.deepEqual(found, {
    ...{ Name: "shop", Node: "h1", NodeID: "node1", Folder: folder, Runs: true },
    Status: "created(1), running(2)",
    ConfigFiles: [`${folder}/compose.yaml`, `${folder}/prod.yaml`],
    Command: `cd '${folder}' && fleet up -p shop -f compose.yaml -f prod.yaml --env-file prod.env`,
  });
  assert.deepEqual([blog.Runs, blog.Command], [false, "fleet up -p blog"]);
  assert.match(blog.Before, /copy the project's files to a folder on h1/);

  world.change((tx) => tx.update("node", { ...tx.get("node", "node1")!, Role: "worker" }));
  const { Projects: [, onWorker] } = await world.ask("GET", PATH);
  assert.match(onWorker.Before, /fleet node promote h1/);
  assert.match(onWorker.Command, / && fleet node demote h1$/);
});

Deno.test("the list of Compose's projects names silent nodes, and is for administrators", async () => {
  await using world = new World();
  await assert.rejects(world.ask("GET", PATH, undefined, "dora"), /may not send/);
  world.isSilent = true;
  assert.deepEqual(await world.ask("GET", PATH), { Projects: [], Silent: ["h1"] });
});
