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

Deno.test("a plan says which ports it opens", async () => {
  await using world = new World({ hasDisk: true });
  const labels = "{traefik.http.routers.a.rule: 'Host(`a.lan`)'}";
  const web = `{image: "app:1", ports: ["127.0.0.1:8080:80", "53:53/udp"], labels: ${labels}}`;
  world.write({ "compose.yaml": `services: {web: ${web}}` });
  const plan = await world.fleet("up --dry-run");
  assert.match(plan, /shop_web: is created\n +opens \*:53->53.udp, 127.0.0.1:8080->80.tcp\n/);
  assert.match(plan, /service fleet-proxy: is created\n +opens ports 80 and 443 on every node/);
  await world.fleet("up");
  assert.doesNotMatch(await world.fleet("up --dry-run"), /opens/);
});
