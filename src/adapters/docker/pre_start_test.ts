import assert from "node:assert/strict";
import { FakeEngine } from "@/tests/support/fake_engine.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { silentLogger } from "../../base/log.ts";
import { RULES_LABEL } from "../../model/stacks/compose_labels.ts";
import { settingLabels } from "../../model/containers/container_settings.ts";
import { DockerExecutor } from "./executor.ts";
import { TaskFiles } from "./task_files.ts";

const { signal } = new AbortController();
const Labels = settingLabels({
  pre_start: [{ command: ["first"], environment: { B: "2" } }, {
    command: ["second"],
    per_replica: true,
  }],
});
const task = makeTask("t1", {
  Spec: { ContainerSpec: { Image: "busybox", Env: ["A=1"], Labels } },
  ServiceAnnotations: { Labels: { [RULES_LABEL]: "compose" } },
});

interface Body {
  readonly Cmd?: readonly string[];
  readonly Env: readonly string[];
  readonly HostConfig: { readonly VolumesFrom?: readonly string[] };
}

/** An engine on which `endOf` gives the exit code of each step. */
function world(endOf: (step: number) => number | Promise<number>) {
  const engine = new FakeEngine();
  const request = engine.request.bind(engine);
  const steps: Body[] = [];
  engine.request = async (method, path, call) => {
    const [, step] = /pre-start-(\d)\/wait$/.exec(path) ?? [];
    if (step) return Response.json({ StatusCode: await endOf(Number(step)) });
    if (path.includes("/logs?")) return new Response("no table");
    if (/create.*pre-start/.test(path)) {
      steps.push(call!.body as Body);
      return await request(method, path, { body: { ...steps.at(-1), Image: "busybox" } });
    }
    const response = await request(method, path, call);
    return /^\/containers\/.+\/json$/.test(path)
      ? Response.json({ HostConfig: {}, ...await response.json() })
      : response;
  };
  const files = new TaskFiles("/nonexistent", { secret: () => undefined, config: () => undefined });
  const controller = (own = task) =>
    new DockerExecutor({ engine, logger: silentLogger, nodeId: "node", hostname: "host", files })
      .controller(own);
  const running = () => [...engine.containers.values()].map((one) => one.running);
  return { engine, steps, controller, running };
}

Deno.test("pre_start steps run in order with the task's mounts, and leave no container", async () => {
  const { engine, steps, controller, running } = world(() => 0);
  const own = controller();
  await own.prepare(signal);
  await own.start(signal);
  assert.deepEqual(steps.map(({ Cmd, Env }) => [Cmd, Env]), [
    [["first"], ["A=1", "B=2"]],
    [["second"], ["A=1"]],
  ]);
  assert.deepEqual(steps[0]!.HostConfig.VolumesFrom, [...engine.containers.keys()]);
  assert.deepEqual(running(), [true]);
});

Deno.test("a pre_start step that fails keeps the container from starting", async () => {
  const { controller, running } = world((step) => step === 2 ? 17 : 0);
  const own = controller();
  await own.prepare(signal);
  await assert.rejects(own.start(signal), /pre_start hook 2 exited with code 17: no table/);
  assert.deepEqual(running(), [false]);
});

Deno.test("the next agent continues with the step that runs, or ends it with the task", async () => {
  for (const next of ["start", "shutdown"] as const) {
    let isFirstAgent = true;
    const { steps, controller, running } = world((step) =>
      step === 2 && isFirstAgent ? Promise.reject(new Error("the agent ends")) : 0
    );
    const first = controller();
    await first.prepare(signal);
    await assert.rejects(first.start(signal), /the agent ends/);
    isFirstAgent = false;
    await controller()[next](signal);
    assert.deepEqual([steps.length, running()], [2, [next === "start"]]);
  }
});

Deno.test("a later replica runs only the steps with per_replica, and reports their output", async () => {
  const { steps, controller } = world(() => 0);
  const own = controller({ ...task, SkipsSteps: true });
  await own.prepare(signal);
  await own.start(signal);
  assert.deepEqual(steps.map(({ Cmd }) => Cmd), [["second"]]);
  assert.deepEqual((await own.facts()).hookOutput, { pre_start: "no table" });
});
