import assert from "node:assert/strict";
import { FakeEngine } from "@/tests/support/fake_engine.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { SECOND_NS } from "../../base/duration.ts";
import { FleetError } from "../../base/errors.ts";
import { silentLogger } from "../../base/log.ts";
import { type TaskFacts, TemporaryError } from "../../core/task/controller.ts";
import { settingLabels } from "../../model/containers/container_settings.ts";
import { RULES_LABEL } from "../../model/stacks/compose_labels.ts";
import { HIDDEN } from "../../model/access/hidden_values.ts";
import { exitOf } from "./container_facts.ts";
import { EngineError } from "./engine_error.ts";
import { DockerExecutor } from "./executor.ts";
import { TaskFiles } from "./task_files.ts";
import { needing } from "@/tests/support/needs.ts";

const withRoot = needing("root");

const task = makeTask("t1", {
  Spec: { ContainerSpec: { Image: "busybox" } },
  NetworksAttachments: ["front", "middle", "back"].map((Name, i) => ({
    NetworkID: `n${i}`,
    Name,
    Addresses: [`10.0.${i}.5/24`],
  })),
});

/** The executor of a freshly started agent. */
function executorOn(engine: FakeEngine, folder = "/nonexistent"): DockerExecutor {
  return new DockerExecutor({
    engine,
    logger: silentLogger,
    nodeId: "node",
    hostname: "host",
    files: new TaskFiles(folder, {
      secret: () => ({ name: "pw", data: "" }),
      config: () => undefined,
    }),
    overlays: { ready: () => Promise.resolve("10.0.0.1") },
  });
}

const controllerOn = (engine: FakeEngine, of = task, folder?: string) =>
  executorOn(engine, folder).controller(of);

Deno.test("a container created before a crash is connected to its missing networks", async () => {
  const engine = new FakeEngine();
  const { signal } = new AbortController();
  engine.beforeAnswer = (_, path) => {
    if (!path.includes("/networks/back/")) return;
    throw new FleetError("unavailable", "the engine restarts");
  };
  await assert.rejects(controllerOn(engine).prepare(signal), TemporaryError);
  const [container] = engine.containers.values();
  assert.deepEqual(Object.keys(container!.networks), ["front", "middle"]);
  const connected: string[] = [];
  engine.beforeAnswer = (_, path) => {
    if (path.endsWith("/connect")) connected.push(path);
  };
  await controllerOn(engine).prepare(signal);
  assert.deepEqual(Object.keys(container!.networks), ["front", "middle", "back"]);
  assert.deepEqual(connected, ["/networks/back/connect"]);
  assert.equal(engine.containers.size, 1);
});

Deno.test("a removed container leaves the anonymous volume that a later task mounts", async () => {
  const { signal } = new AbortController();
  const Name = "ab".repeat(32);
  const Mounts = [{ Type: "volume", Source: Name, Target: "/v" } as const];
  for (const isClaimed of [false, true]) {
    const engine = new FakeEngine();
    const request = engine.request.bind(engine);
    const removals: string[] = [];
    engine.request = async (method, path, call) => {
      if (method === "DELETE" && path.includes("force=true")) {
        removals.push(path.split("&")[1]!);
      }
      const response = await request(method, path, call);
      if (!/^\/containers\/[^/]+\/json/.test(path)) return response;
      return Response.json({ ...await response.json(), Mounts: [{ Name }] });
    };
    const executor = executorOn(engine);
    const old = executor.controller(task);
    await old.prepare(signal);
    if (isClaimed) executor.controller(makeTask("t2", { Spec: { ContainerSpec: { Mounts } } }));
    await old.remove(signal);
    assert.deepEqual(removals, [`v=${!isClaimed}`]);
  }
});

Deno.test("a container gets back an address that the engine has lost, before each start", async () => {
  const engine = new FakeEngine();
  const { signal } = new AbortController();
  await controllerOn(engine).prepare(signal);
  const [container] = engine.containers.values();
  const before = structuredClone(container!.networks);
  delete container!.networks["front"];
  const controller = controllerOn(engine);
  await controller.prepare(signal);
  assert.deepEqual(container!.networks, before);
  await controller.start(signal);
  await controller.shutdown(signal);
  delete container!.networks["front"];
  await controller.resume!(signal, {});
  assert.deepEqual(container!.networks, before);
});

Deno.test("a container with another address than its task does not count as started", async () => {
  const engine = new FakeEngine();
  const { signal } = new AbortController();
  const controller = controllerOn(engine);
  await controller.prepare(signal);
  const [container] = engine.containers.values();
  container!.networks["front"] = { IPAddress: "10.0.0.176" };
  await assert.rejects(controller.start(signal), /10.0.0.176 instead of 10.0.0.5 on front/);
  assert.equal(container!.running, false);
});

Deno.test("an engine that accepts several networks gets all of them with the create call", async () => {
  const engine = new FakeEngine();
  engine.api = "1.44";
  engine.beforeAnswer = (_, path) => assert.doesNotMatch(path, /\/connect$/);
  const networks = task.NetworksAttachments!.map((on, i) => ({
    ...on,
    MAC: `02:42:0a:00:0${i}:05`,
  }));
  const { signal } = new AbortController();
  await controllerOn(engine, { ...task, NetworksAttachments: networks }).prepare(signal);
  const [container] = engine.containers.values();
  assert.deepEqual(container!.networks, {
    front: { IPAMConfig: { IPv4Address: "10.0.0.5" }, MacAddress: "02:42:0a:00:00:05" },
    middle: { IPAMConfig: { IPv4Address: "10.0.1.5" }, MacAddress: "02:42:0a:00:01:05" },
    back: { IPAMConfig: { IPv4Address: "10.0.2.5" }, MacAddress: "02:42:0a:00:02:05" },
  });
});

Deno.test("a container is known while its health check has not passed, so that its log can be read", async () => {
  const engine = new FakeEngine();
  const slow = makeTask("t1", { container: { Healthcheck: { Test: ["CMD-SHELL", "exit 0"] } } });
  const controller = controllerOn(engine, slow);
  const end = new AbortController();
  await controller.prepare(end.signal);
  const [container] = engine.containers.values();
  engine.beforeAnswer = (_, path) => {
    if (path.endsWith("/json")) container!.health = { Status: "starting", Log: [] };
  };
  const { promise: known, resolve } = Promise.withResolvers<string | undefined>();
  const started = controller.start(end.signal, (facts) => resolve(facts.container?.ContainerID));
  assert.equal(await Promise.race([known, started]), container!.id);
  end.abort(new Error("the test is over"));
  await assert.rejects(started, /the test is over/);
});

Deno.test("a container that was restarted by hand is reported with its new ports", async () => {
  const engine = new FakeEngine();
  const web = makeTask("t1", {
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishMode: "host" }] },
  });
  const controller = controllerOn(engine, web);
  const end = new AbortController();
  await controller.prepare(end.signal);
  await controller.start(end.signal);
  const portOf = ({ ports }: TaskFacts) => ports?.[0]?.PublishedPort;
  const before = portOf(await controller.facts());
  const [id] = engine.containers.keys();
  for (const act of ["stop", "start"]) await engine.request("POST", `/containers/${id}/${act}`);
  const { promise, resolve } = Promise.withResolvers<number | undefined>();
  const ended = controllerOn(engine, web).wait(end.signal, (facts) => resolve(portOf(facts)));
  assert.equal(await Promise.race([promise, ended]), before! + 1);
  end.abort(new Error("the test is over"));
  await assert.rejects(ended, /the test is over/);
});

Deno.test("an agent that has lost its tasks repeats only the hooks of an unfinished start", async () => {
  const engine = new FakeEngine();
  const { signal } = new AbortController();
  const first = controllerOn(engine);
  await first.prepare(signal);
  await first.start(signal);
  const request = engine.request.bind(engine);
  engine.request = (method, path, ...rest) => {
    if (path.endsWith("/exec")) throw new Error("a hook runs");
    return request(method, path, ...rest);
  };
  const Labels = settingLabels({ post_start: [{ command: ["createdb"] }] });
  const start = (State: "starting" | "running") =>
    controllerOn(engine, {
      ...task,
      Spec: { ContainerSpec: { Image: "busybox", Labels } },
      Status: { ...task.Status, State },
    }).start(signal);
  await start("running");
  await assert.rejects(start("starting"), /a hook runs/);
});

Deno.test("the networks of a running container are not changed", async () => {
  const engine = new FakeEngine();
  const { signal } = new AbortController();
  const first = controllerOn(engine);
  await first.prepare(signal);
  await first.start(signal);
  const [container] = engine.containers.values();
  delete container!.networks["back"];
  await controllerOn(engine).prepare(signal);
  assert.deepEqual(Object.keys(container!.networks), ["front", "middle"]);
});

Deno.test("a service's network driver options are passed on for every network", async () => {
  const engine = new FakeEngine();
  const DriverOpts = { "com.docker.network.endpoint.ifname": "eth7" };
  const networks = task.NetworksAttachments!.map((on) => ({ ...on, DriverOpts }));
  const { signal } = new AbortController();
  await controllerOn(engine, { ...task, NetworksAttachments: networks }).prepare(signal);
  const [container] = engine.containers.values();
  for (const network of ["front", "middle", "back"]) {
    const settings = container!.networks[network] as { DriverOpts?: unknown };
    assert.deepEqual(settings.DriverOpts, DriverOpts, network);
  }
});

Deno.test("a task with secrets waits for an engine that restarts or is slow", async () => {
  const secret = makeTask("t1", { container: { Secrets: [{ SecretID: "s1", File: {} }] } });
  const { signal } = new AbortController();
  for (
    const failure of [
      new FleetError("unavailable", "the engine restarts"),
      new DOMException("Signal timed out.", "TimeoutError"),
    ]
  ) {
    const engine = new FakeEngine();
    engine.beforeAnswer = (_, path) => {
      if (path === "/info") throw failure;
    };
    await assert.rejects(controllerOn(engine, secret).prepare(signal), TemporaryError);
  }
});

Deno.test("a node that leaves removes all containers that can be removed", async () => {
  const engine = new FakeEngine();
  const { signal } = new AbortController();
  for (const [i, id] of ["t1", "t2", "t3", "t4"].entries()) {
    await controllerOn(engine, makeTask(id, { Slot: i, NodeID: "node" })).prepare(signal);
  }
  const [first, second, third] = [...engine.containers.keys()];
  engine.beforeAnswer = (method, path) => {
    if (method !== "DELETE") return;
    if (path.includes(first!)) throw new EngineError(404, `No such container: ${first}`);
    if (path.includes(second!)) {
      throw new EngineError(409, `removal of container ${second} is already in progress`);
    }
    if (path.includes(third!)) throw new EngineError(500, "device or resource busy");
  };
  await assert.rejects(executorOn(engine).removeAll(signal), /resource busy/);
  assert.deepEqual([...engine.containers.keys()], [first, second, third]);
});

Deno.test("the stop of one task makes no other task ask the engine again", async () => {
  const engine = new FakeEngine();
  const executor = executorOn(engine);
  const end = new AbortController();
  const { signal } = end;
  const isFollowing = Promise.withResolvers<void>();
  executor.watchStarts(isFollowing.resolve);
  const running = executor.run(signal);
  await isFollowing.promise;
  const controllers = [1, 2, 3].map((Slot) => executor.controller(makeTask(`t${Slot}`, { Slot })));
  for (const controller of controllers) {
    await controller.prepare(signal);
    await controller.start(signal);
  }
  const reads: string[] = [];
  engine.beforeAnswer = (method, path) => {
    if (method === "GET" && /\/(bridge|containers\/\w+\/json)$/.test(path)) reads.push(path);
  };
  for (const controller of controllers) {
    await controller.shutdown(signal);
    assert.equal((await controller.facts()).container?.PID, 0);
  }
  const inspections = [...engine.containers.keys()].map((id) => `/containers/${id}/json`);
  assert.deepEqual(reads, inspections.toSpliced(1, 0, "/networks/bridge"));
  end.abort();
  await running;
});

for (const seconds of [10, 3600]) {
  Deno.test(`tasks that use their grace period of ${seconds} s do not keep others from being stopped`, async () => {
    const engine = new FakeEngine();
    const executor = executorOn(engine);
    const stop = new AbortController();
    const run = async (id: string, Slot: number, StopGracePeriod: number) => {
      const controller = executor.controller(
        makeTask(id, { Slot, container: { StopGracePeriod } }),
      );
      await controller.prepare(stop.signal);
      await controller.start(stop.signal);
      return controller;
    };
    const slow = await Promise.all(
      Array.from({ length: 16 }, (_, i) => run(`slow${i}`, i, seconds * SECOND_NS)),
    );
    const quick = await run("quick", 16, SECOND_NS);
    const { promise: finished, resolve: finish } = Promise.withResolvers<void>();
    engine.beforeAnswer = (_, path) => path.endsWith(`/stop?t=${seconds}`) ? finished : undefined;
    const stopping = Promise.all(slow.map((controller) => controller.shutdown(stop.signal)));
    await quick.shutdown(AbortSignal.timeout(9_000));
    assert.equal([...engine.containers.values()].filter(({ running }) => running).length, 16);
    finish();
    await stopping;
  });
}

withRoot.test("a task that was prepared before the machine restarted gets its secrets again", async () => {
  const folder = await Deno.makeTempDir({ dir: "/dev/shm", prefix: "fleet-files-" });
  const { signal } = new AbortController();
  const engine = new FakeEngine();
  const secret = makeTask("t1", { container: { Secrets: [{ SecretID: "s1", File: {} }] } });
  const files = () => [...Deno.readDirSync(`${folder}/t1`)].map(({ name }) => name);
  try {
    await controllerOn(engine, secret, folder).prepare(signal);
    // Simulate a reboot: the tmpfs folder is lost, but the container survives.
    await Deno.remove(`${folder}/t1`, { recursive: true });
    let mounted: string[] = [];
    engine.beforeAnswer = (_, path) => {
      if (path.endsWith("/start")) mounted = files();
    };
    await controllerOn(engine, secret, folder).start(signal);
    assert.deepEqual(mounted, ["secret-s1-0"]);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

withRoot.test("secrets are relabelled only when the engine uses SELinux", async () => {
  const folder = await Deno.makeTempDir({ dir: "/dev/shm", prefix: "fleet-files-" });
  const { signal } = new AbortController();
  const mounts = async (SecurityOptions: string[]) => {
    const engine = new FakeEngine();
    engine.info = { SecurityOptions };
    const secret = makeTask("t1", { container: { Secrets: [{ SecretID: "s1", File: {} }] } });
    await controllerOn(engine, secret, folder).prepare(signal);
    const { Binds, Mounts } = [...engine.containers.values()][0]!.body.HostConfig!;
    return { Binds, Mounts };
  };
  const Source = `${folder}/t1/secret-s1-0`;
  const Target = "/run/secrets/pw";
  try {
    assert.deepEqual(await mounts(["name=seccomp,profile=default", "name=selinux"]), {
      Binds: [`${Source}:${Target}:ro,Z`],
      Mounts: [],
    });
    assert.deepEqual(await mounts(["name=apparmor"]), {
      Binds: undefined,
      Mounts: [{ Type: "bind", Source, Target, ReadOnly: true }],
    });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("the engine's own errors show no secret value, and keep their cause", async () => {
  const Env = ["DB_PASSWORD=hunter2-x"];
  const said = 'exec: "postgres://app:other-pw@db hunter2-x": no space left on device';
  const hidden = `exec: "postgres://app:${HIDDEN}@db ${HIDDEN}": no space left on device`;
  const { signal } = new AbortController();
  for (const step of ["/containers/create", "/start"]) {
    const engine = new FakeEngine();
    engine.beforeAnswer = (_, path) => {
      if (path.includes(step)) throw new EngineError(500, said);
    };
    const controller = controllerOn(engine, makeTask("t1", { container: { Env } }));
    const started = controller.prepare(signal).then(() => controller.start(signal));
    await assert.rejects(started, { message: hidden, fault: { NodeOnly: true } });
  }
  for (const Status of ["created", "exited"]) {
    const container = { Config: { Env }, State: { Status, ExitCode: 127, Error: said } };
    assert.equal(exitOf(container as never).reason, hidden);
  }
});

Deno.test("a revived task starts its container again, but not without the paths that it mounts", async () => {
  const engine = new FakeEngine();
  const { signal } = new AbortController();
  const Source = await Deno.makeTempDir();
  const Mounts = [{ Type: "bind", Source, Target: "/films", ReadOnly: true }] as const;
  const first = makeTask("t1", { Spec: { ContainerSpec: { Image: "busybox", Mounts } } });
  const controller = controllerOn(engine, first);
  await controller.prepare(signal);
  await controller.start(signal);
  await controller.shutdown(signal);
  const { ContainerID } = (await controller.facts()).container!;
  const Status = { State: "assigned", RevivedAt: "2026-01-02T00:00:00.000Z" } as const;
  const revived = controllerOn(engine, { ...first, Status });
  await Deno.remove(Source);
  await assert.rejects(revived.prepare(signal), { fault: { Path: Source } });
  await Deno.mkdir(Source);
  await revived.prepare(signal);
  await Deno.remove(Source);
  await revived.start(signal);
  const { container } = await revived.facts();
  assert.deepEqual([container!.ContainerID, container!.PID! > 0], [ContainerID, true]);
});

Deno.test("a start lifts the bar, and a container without networks gets none", async () => {
  const engine = new FakeEngine();
  const { signal } = new AbortController();
  await controllerOn(engine).prepare(signal);
  const [container] = engine.containers.values();
  const controller = controllerOn(engine, {
    ...task,
    ServiceAnnotations: { ...task.ServiceAnnotations, Labels: { [RULES_LABEL]: "compose" } },
    Spec: { ContainerSpec: { Mounts: [{ Type: "volume", Source: "rows", Target: "/d" }] } },
  });
  const networks = (): string[] => Object.keys(container!.networks);
  await controller.allowStart!(signal, false);
  assert.match(networks().join(), /^front,middle,back,fleet-forbids/);
  await controller.start(signal);
  assert.deepEqual(networks(), ["front", "middle", "back"]);
  await controller.shutdown(signal);
  for (const name of networks()) delete container!.networks[name];
  await controller.allowStart!(signal, false);
  assert.deepEqual(networks(), []);
});
