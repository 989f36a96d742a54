import assert from "node:assert/strict";
import { FakeEngine } from "@/tests/support/fake_engine.ts";
import { faultLogger } from "@/tests/support/fault_logger.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { SETTING_PREFIX } from "../../model/containers/container_settings.ts";
import { pack, partTarget } from "../../model/project_files/packed_files.ts";
import { EngineError } from "./engine_error.ts";
import { ContainerEvents } from "./events.ts";
import { DockerExecutor } from "./executor.ts";
import { ProjectMounts } from "./project_mounts.ts";
import { TaskFiles } from "./task_files.ts";
import { TaskSockets } from "./task_sockets.ts";

function temporaryFolder() {
  const path = Deno.makeTempDirSync({ prefix: "fleet-faults-" });
  return { path, [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }) };
}

Deno.test("a failed pre_stop hook is listed, and the task still stops", async () => {
  using folder = temporaryFolder();
  const [engine, logger] = [new FakeEngine(), faultLogger()];
  const files = new TaskFiles(folder.path, { secret: () => undefined, config: () => undefined });
  const executor = new DockerExecutor({ engine, logger, nodeId: "node", hostname: "host", files });
  const Labels = { [`${SETTING_PREFIX}pre_stop`]: '[{"command":["flush"]}]' };
  const controller = executor.controller(makeTask("t1", { container: { Labels } }));
  const { signal } = new AbortController();
  await controller.prepare(signal);
  await controller.start(signal);
  engine.beforeAnswer = (_, path) => {
    if (path.endsWith("/exec")) throw new EngineError(500, "no such program");
  };
  await controller.shutdown(signal);
  assert.match(logger.faults.listed()["hook-failed"]!, /t1/);
  assert.deepEqual(await executor.runningTaskIds(signal), []);
});

Deno.test("a socket that a restarted agent cannot serve is listed with its service", async () => {
  using folder = temporaryFolder();
  const logger = faultLogger();
  await Deno.mkdir(`${folder.path}/t1`);
  await Deno.writeTextFile(`${folder.path}/t1/client`, '{"service":"proxy","view":""}');
  const engineSocket = `${folder.path}/missing`;
  await new TaskSockets({ folder: folder.path, engineSocket, serve: async () => {}, logger })
    .resume();
  assert.deepEqual(logger.faults.listed(), { "socket-lost": "proxy" });
});

Deno.test("a file that was changed on the node is listed once the project changes it too", async () => {
  using folder = temporaryFolder();
  const logger = faultLogger();
  const Source = `${folder.path}/stacks/app.conf`;
  const task = makeTask("t1", {
    container: {
      Mounts: [{ Type: "bind", Source, Target: "/conf" }],
      Secrets: [{ SecretID: "s1", File: { Name: partTarget("/conf", 0) } }],
    },
  });
  const mounts = new ProjectMounts(folder.path, logger, `${folder.path}/stacks`);
  const root = { uid: Deno.uid()!, gid: Deno.gid()! };
  const deploy = (text: string) => {
    const bytes = new TextEncoder().encode(text);
    const packed = pack([{ path: "", kind: "file", mode: 0o644, uid: 0, gid: 0, bytes }]);
    return mounts.prepare(task, { secret: () => packed.toBase64(), root });
  };
  await deploy("first");
  await Deno.writeTextFile(Source, "own");
  await deploy("first");
  assert.deepEqual(logger.faults.listed(), {});
  await deploy("second");
  assert.deepEqual(logger.faults.listed(), { "file-kept": Source });
  assert.equal(await Deno.readTextFile(Source), "own");
});

Deno.test("an engine is listed after two minutes of silence, until it answers", async () => {
  const clock = new ManualClock();
  const [engine, logger] = [new FakeEngine(), faultLogger(clock)];
  /** Tries once to subscribe, and lets a minute pass. */
  const attempt = async () => {
    const [events, end] = [new ContainerEvents(engine, logger, {}), new AbortController()];
    events.watchAll(() => end.abort());
    await events.run(end.signal);
    const kinds = Object.keys(logger.faults.listed());
    await clock.advance(60_000);
    return kinds;
  };
  engine.beforeAnswer = () => {
    throw new Error("no answer");
  };
  assert.deepEqual([await attempt(), await attempt(), await attempt()], [[], [], [
    "engine-silent",
  ]]);
  engine.beforeAnswer = () => {};
  assert.deepEqual(await attempt(), []);
});
