import assert from "node:assert/strict";
import { FakeEngine } from "@/tests/support/fake_engine.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { until } from "@/tests/support/until.ts";
import { silentLogger } from "../../base/log.ts";
import type { TaskFacts } from "../../core/task/controller.ts";
import type { Task } from "../../model/tasks/task.ts";
import { EngineError } from "./engine_error.ts";
import { DockerExecutor } from "./executor.ts";
import { TaskFiles } from "./task_files.ts";
import { noteFreeze } from "./freeze_times.ts";

const WAIT_MS = 5_000;

const TASK = makeTask("t1", {
  Spec: { ContainerSpec: { Image: "busybox" } },
  NetworksAttachments: ["front", "back"].map((Name, i) => ({
    NetworkID: `n${i}`,
    Name,
    Addresses: [`10.0.${i}.5/24`],
  })),
});

/** Starts the task, and waits for its end as an agent does. */
async function runningTask(task: Task = TASK) {
  const engine = new FakeEngine();
  const executor = new DockerExecutor({
    engine,
    logger: silentLogger,
    nodeId: "node1",
    hostname: "host",
    files: new TaskFiles("/nonexistent", { secret: () => undefined, config: () => undefined }),
    overlays: { ready: () => Promise.resolve("10.0.0.1") },
  });
  const end = new AbortController();
  const following = executor.run(end.signal);
  const controller = executor.controller(task);
  await controller.prepare(end.signal);
  await controller.start(end.signal);
  const reports: TaskFacts[] = [];
  const exit = controller.wait(end.signal, (facts) => reports.push(facts));
  await until("the first report", () => reports.length > 0, WAIT_MS);
  const container = [...engine.containers.values()][0]!;
  return {
    engine,
    container,
    reports,
    exit,
    disconnect: (network: string) =>
      engine.request("POST", `/networks/${network}/disconnect`, {
        body: { Container: container.id },
      }),
    async [Symbol.asyncDispose]() {
      end.abort();
      await Promise.allSettled([following, exit]);
    },
  };
}

Deno.test("a disconnected container gets its network back, with its address", async () => {
  await using running = await runningTask();
  const { container } = running;
  const before = structuredClone(container.networks);
  for (const network of ["front", "back"]) {
    await running.disconnect(network);
    await until(`${network} is back`, () => network in container.networks, WAIT_MS);
  }
  assert.deepEqual(container.networks, before);
  assert.equal(container.starts, 1);
});

Deno.test("a disconnected container ends with the reason if the engine refuses it", async () => {
  await using running = await runningTask();
  running.engine.beforeAnswer = (_, path) => {
    if (path.endsWith("/connect")) throw new EngineError(403, "Address already in use");
  };
  await running.disconnect("back");
  await until("the container stops", () => !running.container.running, WAIT_MS);
  assert.match((await running.exit).reason!, /disconnected from back.*Address already in use/);
});

Deno.test("a person's pause is reported, and so is its end", async () => {
  await using running = await runningTask();
  const isPaused = (): boolean => running.reports.at(-1)!.container!.IsPaused === true;
  running.container.setPaused(true);
  await until("the pause is reported", isPaused, WAIT_MS);
  running.container.setPaused(false);
  await until("its end is reported", () => !isPaused(), WAIT_MS);
});

Deno.test("fleet's own pause is not reported, even if it ends while the engine answers", async () => {
  await using running = await runningTask();
  const { engine, container, reports } = running;
  const request = engine.request.bind(engine);
  const endFreeze = noteFreeze(container.id);
  let inspections = 0;
  engine.request = async (method, path, call) => {
    const response = await request(method, path, call);
    if (path === `/containers/${container.id}/json` && ++inspections === 1) {
      container.setPaused(false);
      endFreeze();
    }
    return response;
  };
  container.setPaused(true);
  await until("both events are handled", () => inspections >= 2, WAIT_MS);
  assert.equal(reports.length, 1);
});

Deno.test("a refused connection counts although the engine lists the network afterwards", async () => {
  await using running = await runningTask();
  running.engine.beforeAnswer = (_, path) => {
    if (!path.endsWith("/connect")) return;
    running.container.networks["back"] = {};
    throw new EngineError(500, "driver failed programming external connectivity");
  };
  await running.disconnect("back");
  await until("the container stops", () => !running.container.running, WAIT_MS);
});

Deno.test("a container runs on if a person has connected it first", async () => {
  await using running = await runningTask();
  const { engine, container, reports } = running;
  engine.beforeAnswer = (_, path) => {
    if (!path.endsWith("/connect")) return;
    container.networks["back"] = {};
    throw new EngineError(403, "endpoint with name web already exists in network back");
  };
  await running.disconnect("back");
  await until("the next report", () => reports.length > 1, WAIT_MS);
  container.setPaused(true);
  await until("the wait goes on", () => reports.at(-1)!.container!.IsPaused === true, WAIT_MS);
});
