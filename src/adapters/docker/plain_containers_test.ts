import assert from "node:assert/strict";
import type { FakeContainer } from "@/tests/support/fake_container.ts";
import { FakeEngine } from "@/tests/support/fake_engine.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { engineCall } from "./engine.ts";
import { containerLabels } from "./labels.ts";
import { plainContainers } from "./plain_containers.ts";
import { nameOf } from "./strays.ts";

class Node {
  readonly engine = new FakeEngine();
  readonly folder = Deno.makeTempDirSync({ prefix: "fleet-plain-" });

  constructor() {
    this.engine.root = `${this.folder}/docker`;
  }

  async run(name: string, Labels: object = {}): Promise<FakeContainer> {
    const body = { Image: "busybox", Labels };
    await engineCall(this.engine, "POST", `/containers/create?name=${name}`, { body });
    await engineCall(this.engine, "POST", `/containers/${name}/start`);
    return this.engine.byName(name)!;
  }

  async plain(all = false): Promise<string[]> {
    return (await plainContainers(this.engine, { all }, new AbortController().signal)).map(nameOf);
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.folder, { recursive: true });
  }
}

Deno.test("each list has the present plain containers, although no event was read", async () => {
  using node = new Node();
  const task = await node.run("task", containerLabels(makeTask("t1")));
  assert.deepEqual(await node.plain(), []);
  node.engine.listed.length = 0;
  const shell = await node.run("shell");
  assert.deepEqual(await node.plain(), ["shell"]);
  shell.stop();
  assert.deepEqual(await node.plain(), []);
  assert.deepEqual(await node.plain(true), ["shell"]);
  await engineCall(node.engine, "POST", "/containers/shell/start");
  assert.deepEqual(await node.plain(), ["shell"]);
  node.engine.destroy(shell);
  assert.deepEqual(await node.plain(true), []);
  assert.ok(!node.engine.listed.includes(task.id));
});

Deno.test("a folder that is missing, or is another engine's, hides no container", async () => {
  using node = new Node();
  Deno.mkdirSync(`${node.folder}/other/containers/${"a".repeat(64)}`, { recursive: true });
  await node.run("task", containerLabels(makeTask("t1")));
  await node.plain();
  await node.run("shell");
  for (const name of ["missing", "other"]) {
    node.engine.info = { DockerRootDir: `${node.folder}/${name}` };
    assert.deepEqual(await node.plain(), ["shell"], name);
  }
});

Deno.test("more plain containers than fit into one request are all found", async () => {
  using node = new Node();
  await node.run("task", containerLabels(makeTask("t1")));
  await node.plain();
  for (let number = 0; number < 250; number++) await node.run(`plain${number}`);
  assert.equal((await node.plain()).length, 250);
});
