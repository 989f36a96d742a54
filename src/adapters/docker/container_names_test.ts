import assert from "node:assert/strict";
import type { FakeContainer } from "@/tests/support/fake_container.ts";
import { FakeEngine } from "@/tests/support/fake_engine.ts";
import { until } from "@/tests/support/until.ts";
import { silentLogger } from "../../base/log.ts";
import { CONTAINER_NAME_LABEL, RULES_LABEL } from "../../model/stacks/compose_labels.ts";
import { composeName } from "../../model/containers/container_name.ts";
import { type Task, taskName } from "../../model/tasks/task.ts";
import { ContainerNames } from "./container_names.ts";
import { engineCall } from "./engine.ts";
import { containerLabels, LABEL } from "./labels.ts";
import { removePlaceholders } from "../upgrade/old_files/placeholders.ts";

const taskOf = (ID: string, { stack = "shop", name = "pg", rules = "compose" } = {}): Task =>
  ({
    ...{ ID, ServiceID: stack, Slot: 1, NodeID: "n1" },
    Spec: { ContainerSpec: { Labels: { [CONTAINER_NAME_LABEL]: name } } },
    ServiceAnnotations: {
      Name: `${stack}_db`,
      Labels: { "com.docker.stack.namespace": stack, [RULES_LABEL]: rules },
    },
  }) as unknown as Task;

class Node {
  readonly engine = new FakeEngine();
  hides = false;
  readonly names = new ContainerNames(this.engine, silentLogger, "n1", () => () => this.hides);
  readonly #stop = new AbortController();
  #runs: Promise<void> | undefined;

  async create(name: string, Labels: object = {}): Promise<FakeContainer> {
    const body = { Image: "busybox", Labels };
    await engineCall(this.engine, "POST", `/containers/create?name=${name}`, { body });
    return this.engine.byName(name)!;
  }

  async start(task: Task, nameAtStart: string = taskName(task)): Promise<FakeContainer> {
    this.#runs ??= this.names.run(this.#stop.signal);
    const container = await this.create(taskName(task), containerLabels(task));
    this.names.claim(task, container.id);
    await this.names.starting(task, async () => {
      assert.equal(container.name, nameAtStart);
      await engineCall(this.engine, "POST", `/containers/${container.id}/start`);
    });
    return container;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#runs;
  }
}

const getsName = (one: FakeContainer) => until("it has the name", () => one.name === "pg");

Deno.test("only Compose's rules give a name, and none that stands for another container", () => {
  assert.equal(composeName(taskOf("a", { name: "" })), "shop-db-1");
  assert.equal(composeName(taskOf("a", { rules: "swarm" })), undefined);
  for (const name of ["0123456789ab", `blog_db.1.${"x".repeat(25)}`, "a/b"]) {
    assert.equal(composeName(taskOf("a", { name })), undefined, name);
  }
});

Deno.test("a successor gets the name once its predecessor has stopped", async () => {
  await using node = new Node();
  const first = await node.start(taskOf("a"), "pg");
  first.stop();
  const second = await node.start(taskOf("b"), "pg");
  assert.equal(first.name, "shop_db.1.a");
  const third = await node.start(taskOf("c"));
  second.stop();
  await getsName(third);
  await node.names.settle();
  assert.deepEqual(node.names.renamed(), [{ id: third.id, name: "pg", taskName: "shop_db.1.c" }]);
});

Deno.test("a predecessor that the engine still lists as running after its end gives up the name", async () => {
  await using node = new Node();
  const first = await node.start(taskOf("a"), "pg");
  const second = await node.start(taskOf("b"));
  first.stop();
  first.status = "running";
  await getsName(second);
});

Deno.test("a stranger and another stack keep the name, also while they are stopped", async () => {
  await using node = new Node();
  const stranger = await node.create("pg");
  const blog = await node.start(taskOf("a", { stack: "blog" }));
  await node.engine.request("POST", `/containers/${stranger.id}/rename?name=other`);
  await getsName(blog);
  blog.stop();
  const shop = await node.start(taskOf("b"));
  await node.start(taskOf("c", { stack: "blog", name: "blogdb" }), "blogdb");
  await getsName(shop);
});

Deno.test("an updater's copy is set aside", async () => {
  await using node = new Node();
  await node.create("pg", containerLabels(taskOf("a")));
  await node.start(taskOf("a"), "pg");
  assert.equal(node.engine.containers.size, 2);
});

Deno.test("a task gets its name when the placeholder of 0.4.0 is removed", async () => {
  await using node = new Node();
  await node.create("pg", { [LABEL.owner]: "n1", "io.fleet.placeholder": "shop" });
  const running = await node.start(taskOf("a"));
  await removePlaceholders(node.engine, "n1", new AbortController().signal);
  await getsName(running);
  assert.equal(node.engine.containers.size, 1);
});

Deno.test("a name that hides another goes to no container, until that ends", async () => {
  await using node = new Node();
  (await node.start(taskOf("a"), "pg")).stop();
  const running = await node.start(taskOf("b"), "pg");
  node.hides = true;
  await node.start(taskOf("c", { stack: "blog", rules: "swarm" }));
  assert.equal(node.engine.byName("pg"), undefined);
  node.hides = false;
  node.names.wake();
  await getsName(running);
});
