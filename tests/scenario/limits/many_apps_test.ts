/** The engine's work for one more app, and for an idle node, must not grow with the other apps. */
import assert from "node:assert/strict";
import { ContainerNames } from "@/src/adapters/docker/container_names.ts";
import { engineCall } from "@/src/adapters/docker/engine.ts";
import { ContainerEvents } from "@/src/adapters/docker/events.ts";
import { DockerExecutor } from "@/src/adapters/docker/executor.ts";
import { TaskFiles } from "@/src/adapters/docker/task_files.ts";
import { WebPorts } from "@/src/adapters/docker/web_ports.ts";
import { silentLogger } from "@/src/base/log.ts";
import { secondWriters } from "@/src/features/volumes/guard/adapters/second_writers.ts";
import { RULES_LABEL } from "@/src/model/stacks/compose_labels.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { FakeEngine } from "../../support/fake_engine.ts";
import { makeTask } from "../../support/make_task.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { until } from "../../support/until.ts";

const { signal } = new AbortController();

const taskOf = (app: string, id: string): Task =>
  makeTask(id, {
    ServiceID: app,
    ServiceAnnotations: {
      Name: `${app}_db`,
      Labels: { "com.docker.stack.namespace": app, [RULES_LABEL]: "compose" },
    },
    container: { Mounts: [{ Type: "volume", Source: `${app}_data`, Target: "/data" }] },
  });

class Node {
  readonly engine = new FakeEngine();
  readonly tasks: Task[] = [];
  readonly #folder = Deno.makeTempDirSync({ prefix: "fleet-many-" });
  readonly #webPorts = new WebPorts(this.engine, async () => new Map());
  readonly #executor = new DockerExecutor({
    engine: this.engine,
    logger: silentLogger,
    nodeId: "node1",
    hostname: "h1",
    files: new TaskFiles(this.#folder, { secret: () => undefined, config: () => undefined }),
    names: new ContainerNames(this.engine, silentLogger, "node1", () => () => false),
  });

  constructor() {
    this.engine.root = `${this.#folder}/docker`;
  }

  /** Takes the steps of a start that ask the engine, and then the checks that an idle node repeats. */
  async deploy(app: string): Promise<void> {
    const task = taskOf(app, `t${this.tasks.length}`);
    const controller = this.#executor.controller(task);
    await controller.prepare(signal);
    await secondWriters(this.engine, [task], () => false, signal);
    await controller.start(signal);
    this.tasks.push(task);
    await this.#webPorts.user(signal);
    await secondWriters(this.engine, this.tasks, () => false, signal);
    await this.#executor.runningTaskIds(signal, this.tasks.map(({ ID }) => ID));
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#folder, { recursive: true });
  }
}

async function costOfApp(node: Node, app: string): Promise<{ requests: number; listed: number }> {
  let requests = 0;
  node.engine.beforeAnswer = () => void requests++;
  node.engine.listed.length = 0;
  await node.deploy(app);
  assert.ok(node.engine.byName(`${app}-db-1`)?.running);
  return { requests, listed: node.engine.listed.length };
}

Deno.test("the 60th app needs as many requests and listed containers as the third", async () => {
  using node = new Node();
  const costs = [];
  for (let number = 1; number <= 60; number++) costs.push(await costOfApp(node, `app${number}`));
  assert.deepEqual(costs.at(-1), costs[2]);
});

Deno.test("a copy that has just started is stopped before its service starts again", async () => {
  using node = new Node();
  for (const app of ["blog", "shop", "wiki"]) await node.deploy(app);
  const { body } = node.engine.byName("shop-db-1")!;
  await engineCall(node.engine, "POST", "/containers/create?name=copy", { body });
  await engineCall(node.engine, "POST", "/containers/copy/start");
  await node.deploy("shop");
  assert.equal(node.engine.byName("copy")?.running, false);
});

Deno.test("without events, 120 containers take turns in being inspected", async () => {
  const clock = new ManualClock();
  const events = new ContainerEvents(new FakeEngine(), silentLogger, {});
  const end = new AbortController();
  const running = events.run(end.signal, clock);
  await until("the stream is open", () => events.breaks > 0);
  const woken: number[] = [];
  for (let id = 0; id < 120; id++) events.watch(`${id}`, () => woken.push(id));
  await clock.advance(30_000);
  assert.equal(woken.length, 50);
  await clock.advance(60_000);
  assert.equal(new Set(woken).size, 120);
  end.abort();
  await running;
});
