import assert from "node:assert/strict";
import type { DeployRequest } from "@/src/features/stacks/request/request.model.ts";
import { TAKEOVER_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { CliCluster } from "@/tests/support/cli_cluster.ts";
import { composeCluster, logAnswer } from "@/tests/support/compose_cluster.ts";
import { refusal } from "../testing/fake_agent.ts";

const SHOP = `services:
  db: {image: postgres, volumes: ["rows:/data"]}
  web: {image: nginx, depends_on: [db]}
  tool: {image: x, profiles: [tools], volumes: ["notes:/n"]}
volumes: {rows: {}, notes: {}}
`;

const typing = (cluster: CliCluster, file = SHOP) => (line: string, text = file) =>
  cluster.fleet(line, { files: { "compose.yaml": text } });

const namesOf = (cluster: CliCluster, fits = (_: Parameters<typeof isStopped>[0]) => true) =>
  [...cluster.api.store.all("service")].filter(({ Spec }) => fits(Spec)).map(({ Spec }) =>
    Spec.Name
  ).sort();

const noLogs = ({ path }: { path: string }) => path.endsWith("/logs") ? logAnswer([]) : undefined;

Deno.test("stop begins with the dependents, and up starts them again", async () => {
  await using cluster = composeCluster();
  const fleet = typing(cluster);
  await fleet("compose up -d");
  assert.equal(
    (await fleet("compose stop")).err,
    "Container work-web-1 Stopped\nContainer work-db-1 Stopped\n",
  );
  await fleet("stack deploy -d -c compose.yaml work");
  assert.deepEqual(namesOf(cluster, isStopped), ["work_db", "work_web"]);
  await fleet("compose up -d db");
  assert.deepEqual(namesOf(cluster, isStopped), ["work_web"]);
  const { code, err } = await fleet("up");
  assert.deepEqual([code, namesOf(cluster, isStopped)], [0, []]);
  assert.doesNotMatch(err, /stopped/);
});

Deno.test("a scheduled job stops and starts with its app", async () => {
  await using cluster = composeCluster();
  const fleet = typing(
    cluster,
    `services:
  web: {image: x}
  clean: {image: x, deploy: {mode: replicated-job, labels: {fleet.schedule: "@daily"}}}`,
  );
  await fleet("compose create");
  for (const line of ["compose start", "compose restart", "up", "start --all work_*"]) {
    assert.deepEqual(namesOf(cluster, isStopped), ["work_clean", "work_web"], line);
    await fleet(line);
    assert.deepEqual(namesOf(cluster, isStopped), [], line);
    assert.equal((await fleet("compose stop")).code, 0);
  }
  assert.equal(cluster.service("work_clean")!.JobStatus!.JobIteration.Index, 0);
});

Deno.test("down keeps orphans and other profiles, and -v keeps their volumes", async () => {
  await using cluster = composeCluster();
  const fleet = typing(cluster);
  await fleet(
    "compose --profile tools up -d",
    SHOP.replace("services:", "services:\n  old: {image: x}"),
  );
  await fleet("compose down");
  assert.deepEqual(namesOf(cluster), ["work_old", "work_tool"]);
  await fleet("compose down --remove-orphans");
  assert.deepEqual(namesOf(cluster), ["work_tool"]);
  await fleet("compose --profile tools down");
  assert.deepEqual(namesOf(cluster), []);
  await fleet("compose down -v");
  const { body } = cluster.agent.writes.findLast(({ path }) => path.endsWith("/down"))!;
  assert.deepEqual((body as { Only: string[] }).Only, ["work_rows"]);
});

Deno.test("up -d fails if a container cannot start, but not if it crashes", async () => {
  for (
    const [line, image, code, said] of [
      ["up -d", "crashes", 0, /work-app-1 exited with code 4: see "fleet compose logs app"/],
      ["up --wait", "crashes", 1, /non-zero exit \(4\)/],
      ["up -d", "missing", 1, /work-app-1 does not start; No such image/],
      ["up", "missing", 1, /work-app-1 does not start; No such image/],
      ["up", "crashes", 0, /^app-1 exited with code 4\n/],
    ] as const
  ) {
    await using cluster = composeCluster({ answer: noLogs });
    const result = await typing(cluster)(`compose ${line}`, `services: {app: {image: ${image}}}`);
    assert.deepEqual([line, image, result.code], [line, image, code], result.err);
    assert.match(result.out + result.err, said);
  }
});

Deno.test("--exit-code-from stops the others, and never reports a result that it lacks", async () => {
  const file = "services: {db: {image: x}, tests: {image: crashes}}";
  for (const [from, code] of [["tests", 4], ["db", 143]] as const) {
    await using cluster = composeCluster({ answer: noLogs });
    assert.equal((await typing(cluster)(`compose up --exit-code-from ${from}`, file)).code, code);
    assert.deepEqual(namesOf(cluster, isStopped), ["work_db"]);
  }
});

Deno.test("a project that Docker Compose runs is not reported as stopped", async () => {
  const Labels = { "com.docker.compose.oneoff": "False", "com.docker.compose.service": "db" };
  const found = {
    Id: "c",
    Name: "/c",
    Config: { Labels },
    State: {},
    HostConfig: {},
    NetworkSettings: {},
  };
  const answers: Record<string, unknown> = {
    "/containers/json": [{ Id: "c", Labels }],
    "/containers/c/json": found,
  };
  await using cluster = composeCluster({
    engine: (path) => answers[path],
  });
  for (const line of ["stop", "down", "down -v", "down db"]) {
    const { code, err } = await typing(cluster)(`compose ${line}`);
    assert.equal(code, 1, line);
    assert.match(err, /work still belongs to Docker Compose/);
  }
  assert.equal((await typing(cluster)("down")).code, 0);
  const containers = [{
    ...{ id: "c", name: "c", service: "work_db", folder: "", image: { name: "db", id: "i" } },
    ...{ restart: { Name: "no" }, runs: false, isOneOff: false, mounts: [], networks: {} },
  }];
  const Data = btoa(JSON.stringify({ containers, networks: [], volumes: {} }));
  const Spec = { Name: "takeover.1", Labels: { [TAKEOVER_LABEL]: "work" }, Data };
  cluster.api.write((tx) => tx.create("config", { ID: "t", Spec }));
  answers["/containers/c/update"] = {};
  assert.match((await typing(cluster)("compose down")).err, /The takeover is undone/);
});

Deno.test("pull reports a failure that the engine names after its first line", async () => {
  const failure = () => new Response('{"status":"Pulling"}\n{"error":"no space left"}\n');
  await using cluster = composeCluster({
    engine: (path) => path === "/images/create" ? failure() : undefined,
  });
  const fleet = typing(cluster);
  const { code, err } = await fleet("compose pull -q db");
  assert.deepEqual([code, err], [1, "error: db: postgres cannot be pulled: no space left\n"]);
  assert.equal((await fleet("compose pull --ignore-pull-failures")).code, 0);
});

Deno.test("up runs the image that the cluster has, and --build builds only what it starts", async () => {
  const Descriptor = { digest: `sha256:${"a".repeat(64)}` };
  await using cluster = composeCluster({
    engine: (path) =>
      path.includes("/work/app") && path.startsWith("/distribution") ? { Descriptor } : undefined,
  });
  const files = {
    "compose.yaml": "services: {app: {build: .}, db: {image: x}}",
    "/work/Dockerfile": "",
  };
  for (const line of ["up -d", "up -d --no-build", "up -d --build db"]) {
    const { env } = await cluster.fleet(`compose ${line}`, { files });
    const { Folder } = cluster.agent.writes.at(-1)!.body as DeployRequest;
    assert.deepEqual(env.programs, []);
    assert.deepEqual(
      Folder?.Built?.["work_app"]?.Descriptor,
      line.endsWith("db") ? undefined : Descriptor,
    );
  }
});

Deno.test("logs -f prints no line twice, and ends with the containers", async () => {
  const lines = [["a", 1, "one\n"], ["a", 2, "two\n"], ["a", 3, "last\n"]] as const;
  let asked = 0;
  await using cluster = composeCluster({
    answer: ({ path }) =>
      path.endsWith("/logs") ? logAnswer(lines.slice(0, ++asked > 1 ? 3 : 2)) : undefined,
  });
  const fleet = typing(cluster, "services: {job: {image: done}}");
  await fleet("compose up -d");
  assert.equal((await fleet("compose logs -f --tail 1")).out, "job-1  | two\njob-1  | last\n");
});

Deno.test("the everyday verbs take the file's names, unless a service has that very name", async () => {
  await using cluster = composeCluster({
    answer: (request) =>
      request.path.endsWith("/exec") ? refusal(409, request.path) : noLogs(request),
  });
  const fleet = typing(cluster);
  await fleet("compose up -d --scale web=2");
  assert.equal((await fleet("ps --format {{.Name}} db")).out, "work_db.1\n");
  assert.match((await fleet("diagnose db")).out, /Service:\s+work_db/);
  assert.match((await fleet("exec web.2 true")).err, /containers\/work_web\.2\/exec/);
  assert.equal((await fleet("stop -d web")).out, "work_web stopped\n");
  assert.equal((await fleet("start -d web")).out, "work_web started\n");
  assert.match((await fleet("stop -d web", "name: other")).err, /no such service: web/);
  await fleet("service create -d --name web x");
  const { out, err } = await fleet("stop -d web");
  assert.equal(out, "web stopped\n");
  assert.equal(err, "web means the service of that very name; this folder's web is work_web\n");
});

Deno.test("fleet exec passes a pipe to a service of fleet up, and warns for any other", async () => {
  await using cluster = composeCluster({
    answer: ({ path }) => path.endsWith("/exec") ? refusal(409, "enough") : undefined,
  });
  await typing(cluster)("up -d");
  await cluster.fleet("service create -d --name plain x");
  for (
    const [line, isPassed, said] of [
      ["work_db", true, /^Passing standard input/],
      ["-i=false work_db", false, /^Error/],
      ["plain", false, /^WARNING: standard input does not reach/],
      ["-T plain", true, /^Error/],
    ] as const
  ) {
    const { err } = await cluster.fleet(`exec ${line} cat`, { stdin: "row" });
    assert.match(err, said);
    assert.equal(
      (cluster.agent.writes.at(-1)!.body as { AttachStdin: boolean }).AttachStdin,
      isPassed,
    );
  }
});

Deno.test("a project that Docker Compose runs on another node is not reported as stopped", async () => {
  const Projects = [{ Name: "work", Node: "h2", Runs: true, ConfigFiles: [] }];
  await using cluster = composeCluster({
    answer: ({ path }) => path === "/fleet/compose-projects" ? { Projects, Silent: [] } : undefined,
  });
  for (const line of ["stop", "kill", "down"]) {
    const { code, err } = await typing(cluster)(`compose ${line}`);
    assert.equal(code, 1, line);
    assert.match(err, /work still belongs to Docker Compose on h2/);
  }
});

Deno.test("start brings the files that were edited since the stop", async () => {
  await using cluster = composeCluster();
  const file = "services: {db: {image: x, configs: [c]}}\nconfigs: {c: {file: ./c}}";
  const fleet = (line: string, text = "one") =>
    cluster.fleet(line, { files: { "compose.yaml": file, "/work/c": text } });
  await fleet("compose up -d");
  await fleet("compose stop");
  assert.match((await fleet("compose start", "two")).err, /gets the edited/);
  const [used] = cluster.service("work_db")!.Spec.TaskTemplate!.ContainerSpec!.Configs!;
  assert.equal(cluster.api.store.get("config", used!.ConfigID!)!.Spec.Data, btoa("two"));
});

Deno.test("COMPOSE_PROJECT_NAME needs no files, but a broken file stays an error", async () => {
  await using cluster = composeCluster();
  await typing(cluster)("compose up -d");
  const variables = { COMPOSE_PROJECT_NAME: "work" };
  assert.equal((await cluster.fleet("compose ps --services", { variables })).out, "db\nweb\n");
  const files = { "compose.yaml": "services: [" };
  assert.equal((await cluster.fleet("compose down -v", { variables, files })).code, 1);
});

Deno.test("cp names the way to the data of a stopped service", async () => {
  await using cluster = composeCluster();
  const fleet = typing(cluster);
  await fleet("compose up --no-start");
  assert.match((await fleet("compose cp dump db:/data")).err, /"fleet compose start db".* tar db/);
});

Deno.test("fleet stop ends an app before its database", async () => {
  await using cluster = composeCluster({ answer: noLogs });
  const fleet = typing(cluster, "services: {db: {image: x}, web: {image: x, depends_on: [db]}}");
  await fleet("compose up -d");
  assert.equal((await fleet("stop db web")).out, "work_web stopped\nwork_db stopped\n");
});
