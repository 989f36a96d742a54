/** A command touches only the services that it names, and returns when its work is done. */
import assert from "node:assert/strict";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { isOptional } from "@/src/model/services/dependencies.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { CliCluster } from "@/tests/support/cli_cluster.ts";
import { composeCluster, logAnswer } from "@/tests/support/compose_cluster.ts";
import { runCli } from "../main.ts";
import { refusal } from "../testing/fake_agent.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";
import { makeTask } from "@/tests/support/make_task.ts";

const SHOP = `services:
  db: {image: x}
  web: {image: x, depends_on: [db]}
  report: {image: done, profiles: [tools], depends_on: [db]}
  tests: {image: crashes, profiles: [tools], depends_on: [db]}
`;

const typing = (cluster: CliCluster, file = SHOP) => (line: string, text = file) =>
  cluster.fleet(`compose ${line}`, { files: { "compose.yaml": text } });

const stopped = ({ api }: CliCluster) =>
  [...api.store.all("service")].filter(({ Spec }) => isStopped(Spec)).map(({ Spec }) => Spec.Name);

const noLogs = ({ path }: { path: string }) => path.endsWith("/logs") ? logAnswer([]) : undefined;

Deno.test("an attached up ends with the job that it names, and leaves the database running", async () => {
  await using cluster = composeCluster({ answer: noLogs });
  const fleet = typing(cluster);
  await fleet("up -d");
  for (
    const [line, code, out] of [
      ["up report", 0, "report-1 exited with code 0\n"],
      ["up --attach-dependencies report", 0, "report-1 exited with code 0\n"],
      ["up --exit-code-from tests tests", 4, "tests-1 exited with code 4\n"],
      ["up --abort-on-container-failure tests", 4, "tests-1 exited with code 4\n"],
    ] as const
  ) {
    const result = await fleet(line);
    assert.deepEqual([line, result.code, result.out, stopped(cluster)], [line, code, out, []]);
  }
});

Deno.test("Ctrl-C stops the named services, and not their dependencies", async () => {
  await using cluster = composeCluster({
    answer: (request) => noLogs(request) && (env.interrupt(), logAnswer([])),
  });
  let isFirst = true;
  const env: FakeEnvironment = new (class extends FakeEnvironment {
    override interrupt() {
      if (isFirst) super.interrupt();
      isFirst = false;
    }
  })({ files: { "compose.yaml": SHOP }, variables: { FLEET_HOST: cluster.agent.host } });
  assert.equal(await runCli(["compose", "up", "web"], env), 130);
  assert.deepEqual(stopped(cluster), ["work_web"]);
});

Deno.test("an attached up keeps the streams apart, and obeys attach: false", async () => {
  for (const [stream, out] of [[1, "job-1  | hi\n"], [2, ""]] as const) {
    await using cluster = composeCluster({
      answer: (request) => noLogs(request) && logAnswer([["a", 1, "hi\n"]], stream),
    });
    const file = "services: {job: {image: done}, db: {image: x, attach: false}}";
    const result = await typing(cluster)("up", file);
    assert.equal(result.out, `${out}job-1 exited with code 0\n`);
    assert.equal(result.err.includes("job-1  | hi\n"), stream === 2);
  }
});

Deno.test("a refused down stops nothing", async () => {
  await using cluster = composeCluster({
    answer: ({ path }) => path.endsWith("/down") ? refusal(403, "eve is a maintainer") : undefined,
  });
  const fleet = typing(cluster);
  await fleet("up -d");
  for (const line of ["down", "down -t 1", "down web"]) {
    assert.match((await fleet(line)).err, /eve is a maintainer/);
    assert.deepEqual(stopped(cluster), []);
  }
});

Deno.test("logs -f shows a service that is deployed later", async () => {
  const file = "services: {db: {image: x}, job: {image: done}}";
  let later: Promise<unknown> | undefined;
  await using cluster = composeCluster({
    answer(request) {
      if (!noLogs(request)) return undefined;
      const isJob = request.path.includes(cluster.service("work_job")?.ID ?? "none");
      if (isJob) later = later!.then(() => fleet("stop db"));
      later ??= fleet("up -d");
      return logAnswer(isJob ? [["a", 1, "hello\n"]] : []);
    },
  });
  const fleet: ReturnType<typeof typing> = typing(cluster, file);
  await fleet("up -d db");
  assert.equal((await fleet("logs -f")).out, "job-1  | hello\n");
  await later;
});

Deno.test("logs -f loses no line that has the time of the last one before a break", async () => {
  const lines = [["a", 1, "one\n"], ["a", 2, "two\n"], ["a", 2, "three\n"]] as const;
  let asked = 0;
  await using cluster = composeCluster({
    answer: (request) => noLogs(request) && logAnswer(lines.slice(0, ++asked > 1 ? 3 : 2)),
  });
  const fleet = typing(cluster, "services: {job: {image: done}}");
  await fleet("up -d");
  assert.equal((await fleet("logs -f --no-log-prefix --tail 9")).out, "one\ntwo\nthree\n");
});

Deno.test("logs -f goes on after the agent has gone away in the middle of a log", async () => {
  const lines = [["a", 1, "one\n"], ["a", 2, "two\n"]] as const;
  async function* brokenOff() {
    yield await logAnswer(lines.slice(0, 1)).bytes();
    throw new Error("the agent is killed");
  }
  let asked = 0;
  let stopping: Promise<unknown> | undefined;
  await using cluster = composeCluster({
    answer(request) {
      if (!noLogs(request)) return undefined;
      if (++asked === 1) return new Response(ReadableStream.from(brokenOff()));
      stopping ??= fleet("stop");
      return logAnswer(lines);
    },
  });
  const fleet: ReturnType<typeof typing> = typing(cluster, "services: {db: {image: x}}");
  await fleet("up -d");
  assert.equal((await fleet("logs -f --no-log-prefix")).out, "one\ntwo\n");
  await stopping;
});

Deno.test("up returns only when the containers that it removes have ended", async () => {
  const file = "services: {db: {image: x}, web: {image: x}}";
  for (
    const [line, text] of [
      ["up -d --scale web=0", file],
      ["scale web=0", file],
      ["up -d --remove-orphans", "services: {db: {image: x}}"],
    ] as const
  ) {
    let [id, isAwaited] = ["", false];
    await using cluster: CliCluster = new CliCluster({
      answer({ query: { goal, after } }) {
        if (goal !== "settled") return;
        isAwaited = after !== undefined;
        const slow = makeTask("slow", {
          ServiceID: id,
          NodeID: "node1",
          DesiredState: "remove",
          Status: { State: "running" },
        });
        cluster.api.write((tx) => {
          for (const { ID } of [...tx.tasksOfService(id)]) tx.remove("task", ID);
          if (!isAwaited) tx.create("task", slow);
        });
      },
    });
    await typing(cluster)("up -d", file);
    id = cluster.service("work_web")!.ID;
    assert.deepEqual([(await typing(cluster)(line, text)).code, isAwaited], [0, true], line);
  }
});

Deno.test("scale resets the dependencies to the file's numbers, unless --no-deps is given", async () => {
  await using cluster = composeCluster();
  const fleet = typing(cluster);
  const counts = () =>
    ["db", "web"].map((key) => cluster.service(`work_${key}`)!.Spec.Mode!.Replicated!.Replicas);
  await fleet("up -d --scale db=2");
  await fleet("scale --no-deps web=3");
  assert.deepEqual(counts(), [2, 3]);
  await fleet("scale web=2");
  assert.deepEqual(counts(), [1, 2]);
  assert.match((await fleet("scale web")).err, /web is no number of replicas: write it as/);
});

Deno.test("wait ends with the code of the named services, whatever the others do", async () => {
  await using cluster = composeCluster();
  const fleet = typing(cluster);
  assert.match((await fleet("wait web")).err, /no container of web runs/);
  await fleet("--profile tools up -d");
  const { code, out } = await fleet("wait report");
  assert.deepEqual([code, out], [0, 'container "work_report.1" exited with status code 0\n']);
  assert.equal((await fleet("wait tests report")).code, 4);
  assert.equal((await fleet("wait --down-project tests")).code, 4);
  assert.equal(cluster.api.store.count("service"), 0);
});

Deno.test("--always-recreate-deps replaces the dependencies only", async () => {
  await using cluster = composeCluster();
  await typing(cluster)("up -d");
  await typing(cluster)("up -d --always-recreate-deps web");
  const forced = (key: string) =>
    cluster.service(`work_${key}`)!.Spec.TaskTemplate!.ForceUpdate ?? 0;
  assert.deepEqual([forced("db"), forced("web")], [1, 0]);
});

Deno.test("what only an unused service lacks blocks no command", async () => {
  for (
    const [keys, top, said] of [
      ["env_file: missing.env", "", /missing.env cannot be read/],
      ["env_file: [missing.env, /etc/outside.env]", "", /missing.env cannot be read/],
      ["label_file: missing.env", "", /missing.env cannot be read/],
      ["secrets: [key]", "secrets: {key: {file: ./missing}}", /secret work_key: .*missing/],
      ["networks: [lan]", "networks: {lan: {external: true}}", /"lan" is declared as external/],
    ] as const
  ) {
    await using cluster = composeCluster({ answer: noLogs });
    const fleet = (line: string, more = "") =>
      cluster.fleet(`compose ${line}`, {
        files: {
          "/etc/outside.env": "A=1",
          "compose.yaml": `services: {web: {image: x}, side: {image: x, ${keys}${more}}}\n${top}`,
        },
      });
    for (const line of ["up -d web", "ps", "logs", "scale web=2", "config web", "restart"]) {
      const { code, err } = await fleet(line);
      assert.equal(code, 0, `${keys}: ${line}: ${err}`);
    }
    assert.match((await fleet("up -d")).err, said);
    assert.match((await fleet("scale side=1")).err, said);
    // The kept version must not start the service without its file either.
    const { File } = [...cluster.api.store.all("version")].at(-1)!;
    const again = await cluster.api.app(
      new Request("http://fleet/fleet/stacks/work/deploy", {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ File }),
      }),
    );
    assert.match(await again.text(), /missing|does not exist/);
    assert.equal(cluster.service("work_side"), undefined);
    assert.equal((await fleet("up -d", ", profiles: [tools]")).code, 0, keys);
    assert.equal((await fleet("down -v")).code, 0, keys);
  }
});

Deno.test("up and start fail with the migration of a service that has not changed", async () => {
  await using cluster = composeCluster({ answer: noLogs });
  const file = (image: string) =>
    `services:
  migrate: {image: ${image}}
  web: {image: x, depends_on: {migrate: {condition: service_completed_successfully}}}`;
  assert.equal((await typing(cluster)("up -d", file("done"))).code, 0);
  assert.equal((await typing(cluster)("start", file("done"))).code, 0);
  for (const line of ["up -d", "up -d --no-recreate", "start"]) {
    const { code, err } = await typing(cluster)(line, file("crashes"));
    assert.equal(code, 1, line);
    assert.match(err, /service "migrate" didn't complete successfully: exit 4/);
  }
});

Deno.test("up refuses a shared container name, unless it runs already", async () => {
  await using cluster = composeCluster();
  const box = "{image: x, container_name: box}";
  const two = typing(cluster, `services: {a: ${box}, b: ${box}}`);
  assert.match((await two("up -d")).err, /work_a and work_b cannot both have the container name/);
  assert.equal((await two("up -d a")).code, 0);
  assert.match((await two("scale a=2")).err, /replicas of work_a cannot all have/);
  await cluster.fleet("up -d --scale a=2 a", {
    files: { "compose.yaml": `services: {a: ${box}}` },
  });
  assert.equal((await two("scale a=2")).code, 0);
});

Deno.test("up fails at a wait for health without a check, and stops nothing that runs", async () => {
  const others = `web: {image: x, depends_on: {db: {condition: service_healthy}}},
    front: {image: x, depends_on: [web]}`;
  const engine = (path: string) => {
    const Config = path.includes("checked") ? { Healthcheck: { Test: ["CMD", "ok"] } } : {};
    return /^\/images\/.*\/json/.test(path) ? { Id: "i", Config } : undefined;
  };
  await using cluster = composeCluster({ engine });
  for (
    const [db, code, held] of [
      ["image: x", 1, ["work_front", "work_web"]],
      ["image: checked, healthcheck: {disable: true}", 1, ["work_front", "work_web"]],
      ["image: checked", 0, []],
      ["image: x, healthcheck: {test: ok}", 0, []],
      ["image: x", 1, []],
    ] as const
  ) {
    const result = await typing(cluster)("up -d", `services: {db: {${db}}, ${others}}`);
    assert.deepEqual([db, result.code, stopped(cluster).sort()], [db, code, held], result.err);
    assert.equal(/work_db has no healthcheck/.test(result.err), code === 1);
    assert.equal(/Stack work (started|converged)/.test(result.err), code === 0);
  }
});

Deno.test("up web leaves the database its version of a secret that both use", async () => {
  await using cluster = composeCluster();
  const file = `services: {db: {image: x, secrets: [key]}, web: {image: x, secrets: [key]}}
secrets: {key: {file: ./key}}`;
  const dataAfter = async (line: string, key: string) => {
    await cluster.fleet(`compose ${line}`, { files: { "compose.yaml": file, "/work/key": key } });
    return ["work_db", "work_web"].map((name) => {
      const [use] = cluster.service(name)!.Spec.TaskTemplate!.ContainerSpec!.Secrets!;
      return atob(cluster.api.store.get("secret", use!.SecretID!)!.Spec.Data!);
    });
  };
  await dataAfter("up -d", "old");
  assert.deepEqual(await dataAfter("up -d web", "new"), ["old", "new"]);
  assert.deepEqual(await dataAfter("up -d", "new"), ["new", "new"]);
});

Deno.test("up says that it does not wait for an optional dependency without a check", async () => {
  const engine = (path: string) => /^\/images\/.*\/json/.test(path) ? { Id: "i" } : undefined;
  await using cluster = composeCluster({ engine });
  const needs = "depends_on: {db: {condition: service_healthy, required: false}}";
  const fleet = (db: string) =>
    typing(cluster)("up -d", `services: {db: {${db}}, web: {image: x, ${needs}}}`);
  const { code, err } = await fleet("image: x");
  assert.deepEqual([code, stopped(cluster)], [0, []]);
  assert.match(err, /optional dependency work_db, which has no healthcheck/);
  const crashed = await fleet("image: crashes, healthcheck: {test: ok}");
  assert.match(crashed.err, /work-db-1 exited \(4\); it is optional/);
});

Deno.test("up -V gives only the named service new anonymous volumes, which it then keeps", async () => {
  await using cluster = composeCluster();
  const fleet = typing(
    cluster,
    `services: {db: {image: x, volumes: [/data]},
  web: {image: x, depends_on: [db], volumes: [/modules, "files:/files"]}}
volumes: {files: {}}`,
  );
  const volumes = () =>
    ["work_db", "work_web"].flatMap((name) => mountsOf(cluster.service(name)!.Spec))
      .map(({ Source }) => Source).sort().join(" ");
  await fleet("up -d");
  assert.match((await fleet("up -d -V web")).err, /what it had there stays in .*work_web.modules/);
  const renewed = volumes();
  assert.match(renewed, /^work_db\.data work_files work_web\.modules-\w{6}$/);
  for (const line of ["up -d", "down", "up -d"]) await fleet(line);
  assert.equal(volumes(), renewed);
});

Deno.test("up refuses a new start_interval without start_period, but none that was deployed", async () => {
  await using cluster = composeCluster();
  const file = "services: {web: {image: x, healthcheck: {test: ok, start_interval: 1s}}}";
  const fleet = typing(cluster, file);
  assert.match((await fleet("up -d")).err, /start_interval requires healthcheck.start_period/);
  await cluster.fleet("up -d", { files: { "compose.yaml": file } });
  for (const line of ["up -d", "down", "up -d"]) assert.equal((await fleet(line)).code, 0, line);
});

Deno.test("up --no-deps starts a service without a dependency that is missing or stopped", async () => {
  await using cluster = composeCluster();
  const fleet = typing(cluster);
  for (
    const [line, isFree] of [
      ["up -d --no-deps web", true],
      ["up -d", false],
      ["stop", false],
      ["up -d --no-deps web", true],
      ["up -d web", false],
      ["stop db", false],
      ["up -d --no-deps web", false],
    ] as const
  ) {
    assert.equal((await fleet(line)).code, 0);
    assert.equal(isOptional(cluster.service("work_web")!.Spec, "work_db"), isFree, line);
  }
});
