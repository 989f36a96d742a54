import assert from "node:assert/strict";
import { makeTask } from "../../support/make_task.ts";
import { World } from "./world.ts";

const FILE = `services:\n  web:\n    image: app:1\n    ports: ["8080:80"]\n`;

Deno.test("the plan says that a first domain replaces a container that is not on ingress", async () => {
  await using world = new World();
  world.write({ "compose.yaml": FILE });
  await world.fleet("up");
  const ServiceID = world.services()[0]!.ID;
  const Publishing = { Ports: [], Via: "default" };
  world.change((tx) => tx.create("task", makeTask("t1", { ServiceID, Plain: true, Publishing })));
  world.write({ "compose.yaml": `${FILE}    deploy: {labels: {a: b}}` });
  assert.match(await world.fleet("up --dry-run"), /shop_web: changes in place/);
  world.write({ "compose.yaml": `${FILE}    x-domains: ["shop.lan:80"]` });
  assert.match(await world.fleet("up --dry-run"), /replaces 1 task because of its first domain/);
});
