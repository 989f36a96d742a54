import assert from "node:assert/strict";
import { World } from "./world.ts";

Deno.test("a plan says once that docker.sock controls the cluster", async () => {
  await using world = new World();
  const mount = "/var/run/docker.sock:/var/run/docker.sock:ro";
  world.write({ "compose.yaml": `services: {ui: {image: "app:1", volumes: ["${mount}"]}}` });
  const warning = /shop_ui mounts docker.sock: on a manager, .* whole cluster, also with :ro/;
  assert.match(await world.fleet("up --dry-run"), warning);
  assert.match(await world.fleet("up"), warning);
  assert.doesNotMatch(await world.fleet("up"), warning);
});
