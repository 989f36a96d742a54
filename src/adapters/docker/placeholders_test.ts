import assert from "node:assert/strict";
import { FakeEngine } from "../../../tests/support/fake_engine.ts";
import { until } from "../../../tests/support/until.ts";
import { silentLogger } from "../../base/log.ts";
import { CONTAINER_NAME_LABEL, PROJECT_LABEL, SERVICE_LABEL } from "../../model/compose_labels.ts";
import { ONE_OFF_LABEL } from "../../model/one_off.ts";
import { engineCall } from "./engine.ts";
import { LABEL } from "./labels.ts";
import { composeNames, Placeholders } from "./placeholders.ts";

const STACK_LABEL = "com.docker.stack.namespace";
const labels = (slot: number | string, more = {}) => ({
  ...{ [PROJECT_LABEL]: "shop", [SERVICE_LABEL]: "db", [LABEL.owner]: "n1", [STACK_LABEL]: "shop" },
  ...{ [LABEL.serviceName]: "shop_db", [LABEL.taskName]: `shop_db.${slot}.t1`, ...more },
});

Deno.test("a task's container tells the names that Compose would use", () => {
  const names = (...given: Parameters<typeof labels>) => composeNames({ Labels: labels(...given) });
  assert.deepEqual(names(2), ["shop-db-1", "shop-db-2"]);
  for (const slot of [1, 11, "nodeid"]) assert.deepEqual(names(slot), ["shop-db-1"]);
  assert.deepEqual(names(1, { [CONTAINER_NAME_LABEL]: "pg" }), ["pg"]);
  assert.deepEqual(names(1, { [ONE_OFF_LABEL]: "shop_db.1" }), []);
  // An image that Compose has built brings the labels of its project.
  assert.deepEqual(names(1, { [LABEL.serviceName]: "blog_db" }), []);
  const Mounts = [{ Source: "/srv/shop/db", RW: true }];
  assert.deepEqual(composeNames({ Labels: labels(1), Mounts }), ["shop-db-1", "shop_db_1"]);
});

for (const rules of ["Compose", "Swarm"]) {
  Deno.test(`under ${rules}'s rules, a free name is held until the last container goes`, async () => {
    const [engine, stop] = [new FakeEngine(), new AbortController()];
    engine.images.add("use-fleet-compose");
    const create = (name: string, Labels: object) =>
      engineCall(engine, "POST", `/containers/create?name=${name}`, {
        body: { Image: "busybox", Labels },
      });
    const holder = () => engine.byName("shop-db-1");
    await create("shop-db-1", {
      [PROJECT_LABEL]: "shop",
      [SERVICE_LABEL]: "db",
      "com.docker.compose.oneoff": "False",
    });
    await create("task", labels(1, rules === "Swarm" ? { [PROJECT_LABEL]: undefined } : {}));
    const placeholders = new Placeholders(engine, silentLogger, "n1");
    const isListed = Promise.withResolvers<void>();
    engine.beforeAnswer = (_, path) =>
      void (path.startsWith("/containers/json") && isListed.resolve());
    const runs = placeholders.run(stop.signal);
    await isListed.promise;
    await placeholders.settle(stop.signal);
    assert.equal(holder()!.body.Image, "busybox");
    for (const removed of ["Compose's container", "the placeholder"]) {
      engine.destroy(holder()!);
      await until(`${removed} is replaced`, () => holder()?.body.Image === "use-fleet-compose");
    }
    engine.destroy(engine.byName("task")!);
    await until("the name is free", () => engine.containers.size === 0);
    stop.abort();
    await runs;
  });
}

Deno.test("a container of one stack makes the node list no other stack's containers", async () => {
  const [engine, stop] = [new FakeEngine(), new AbortController()];
  engine.images.add("use-fleet-compose");
  const lists: string[] = [];
  engine.beforeAnswer = (_, path) => void (path.startsWith("/containers/json") && lists.push(path));
  const body = { Image: "busybox", Labels: labels(1) };
  await engineCall(engine, "POST", "/containers/create?name=task", { body });
  const runs = new Placeholders(engine, silentLogger, "n1").run(stop.signal);
  const isHeld = () => engine.byName("shop-db-1") !== undefined;
  await until("the name is held", isHeld);
  lists.splice(0);
  engine.destroy(engine.byName("shop-db-1")!);
  await until("the name is held again", isHeld);
  assert.match(decodeURIComponent(lists.at(-1)!), /=shop"/);
  stop.abort();
  await runs;
});
