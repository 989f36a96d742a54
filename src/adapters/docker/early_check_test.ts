import assert from "node:assert/strict";
import { FakeEngine } from "@/tests/support/fake_engine.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { silentLogger } from "../../base/log.ts";
import { UNHEALTHY_LABEL } from "../../model/tasks/task_health.ts";
import { DockerExecutor } from "./executor.ts";
import { TaskFiles } from "./task_files.ts";

Deno.test("a task is healthy at its first early check that passes", async () => {
  const engine = new FakeEngine();
  const Healthcheck = { Test: ["CMD-SHELL", "ready"] };
  const container = { Healthcheck, Labels: { [UNHEALTHY_LABEL]: "keep" } };
  const controller = new DockerExecutor({
    engine,
    logger: silentLogger,
    nodeId: "node",
    hostname: "host",
    files: new TaskFiles("/nonexistent", { secret: () => undefined, config: () => undefined }),
  }).controller({ ...makeTask("t1", { container }), ChecksEarly: true });
  const commands: unknown[] = [];
  const request = engine.request.bind(engine);
  engine.request = async (method, path, call) => {
    if (path.endsWith("/exec")) commands.push((call!.body as { Cmd: string[] }).Cmd);
    if (path.includes("/exec")) {
      return Response.json({ Id: "e", ExitCode: commands.length < 2 ? 1 : 0 });
    }
    for (const each of engine.containers.values()) each.health = { Status: "starting", Log: [] };
    return await request(method, path, call);
  };
  const end = new AbortController();
  await controller.prepare(end.signal);
  await controller.start(end.signal);
  const states: unknown[] = [];
  const ended = controller.wait(end.signal, ({ health }) => {
    states.push(health?.state);
    if (!health) end.abort(new Error("it is healthy"));
  });
  await assert.rejects(ended, /it is healthy/);
  assert.deepEqual(states, ["starting", undefined]);
  assert.deepEqual(commands, [["/bin/sh", "-c", "ready"], ["/bin/sh", "-c", "ready"]]);
  assert.equal((await controller.facts()).health, undefined);
});
