import assert from "node:assert/strict";
import { CliCluster } from "@/tests/support/cli_cluster.ts";
import { connect } from "@/src/client/client.ts";
import { healthCheckNotes } from "../doctor/cluster.ts";
import { runCli } from "../main.ts";
import { refusal } from "../testing/fake_agent.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";

const FILE = `services:
  db: {image: postgres}
  web: {image: x, depends_on: [db]}
  tool: {image: x, profiles: [tools]}
`;

const digest = (pair: number) => `sha256:${String(pair).repeat(32)}`;

/** @param answers what the engine answers to each path */
async function up(
  args: string,
  files: Record<string, string> = {},
  answers: Record<string, unknown> = {},
) {
  const all: typeof answers = { "/images/create": {}, ...answers };
  await using cluster = new CliCluster({ engine: (path) => all[path] });
  const result = await cluster.fleet(`up ${args}`, { files: { "compose.yaml": FILE, ...files } });
  const toEngine = cluster.agent.writes.map(({ path }) => path)
    .filter((path) => !path.startsWith("/fleet/"));
  return { ...result, writes: JSON.stringify([...toEngine, ...cluster.writes]) };
}

Deno.test("up finds name, files and services as Compose does", async () => {
  const named = { "compose.override.yaml": "name: ${N:-file}" };
  const cases: [string, Record<string, string>, string][] = [
    ["", {}, "work_db work_web"],
    ["db", named, "file_db"],
    ["db", { ...named, "/work/.env": "COMPOSE_PROJECT_NAME=env" }, "env_db"],
    ["db -p flag", { "/work/.env": "COMPOSE_PROJECT_NAME=env" }, "flag_db"],
    ["db -f /_My.App/c.yml", { "/_My.App/c.yml": FILE }, "myapp_db"],
    ["web", {}, "work_db work_web"],
    ["web --no-deps", {}, "work_web"],
    ["tool", {}, "work_tool"],
    ["--profile other", { "/work/.env": "COMPOSE_PROFILES=tools" }, "work_db work_web"],
  ];
  for (const [args, files, expected] of cases) {
    const { out, err } = await up(`--dry-run ${args}`, files);
    assert.equal(out.match(/(?<=^service )\w+/gm)?.join(" "), expected, err);
  }
  assert.match((await up("wbe")).err, /no service wbe: choose from db, web/);
});

Deno.test("a service of another profile is no orphan", async () => {
  await using cluster = new CliCluster();
  const before = { "compose.yaml": "services: {tool: {image: x}, old: {image: x}}" };
  await cluster.fleet("up", { files: before });
  const files = { "compose.yaml": FILE };
  const { out } = await cluster.fleet("up --dry-run --remove-orphans", { files });
  assert.deepEqual(out.match(/\w+(?=: is removed)/g), ["work_old"]);
});

Deno.test("up runs the engine's version of an image, unless it must pull", async () => {
  const answers = {
    "/images/postgres:latest/json": {
      RepoDigests: [`other@${digest(10)}`, `postgres@${digest(16)}`],
    },
    "/distribution/postgres:latest/json": { Descriptor: { digest: digest(18) } },
  };
  assert.match((await up("db", {}, answers)).writes, /postgres:latest@sha256:16/);
  assert.match((await up("db --pull always", {}, answers)).writes, /postgres:latest@sha256:18/);
});

Deno.test("a takeover keeps the container's image, and leaves no running container behind", async () => {
  const project = (...names: string[]) => {
    const all = names.map((Id) => ({
      Id,
      Labels: { "com.docker.compose.service": Id, "com.docker.compose.oneoff": "False" },
    }));
    return {
      "/containers/json": all,
      "/images/old/json": { RepoDigests: [`postgres@${digest(15)}`] },
      ...Object.fromEntries(all.flatMap(({ Id, Labels }) => [
        ...["update", "stop", "start"].map((verb) => [`/containers/${Id}/${verb}`, {}]),
        [`/containers/${Id}/json`, {
          Id,
          Name: `/${Id}-1`,
          Image: "old",
          Config: { Image: "postgres", Labels },
          State: { Running: true },
          HostConfig: { RestartPolicy: { Name: "no" } },
          NetworkSettings: {},
        }],
      ])),
    };
  };
  const asked = await up("db", {}, project("db"));
  assert.match(asked.err, /over\? .*add --yes/);
  assert.equal(asked.writes, "[]");
  assert.match(
    (await up("-y db", {}, project("db"))).writes,
    /db\/stop.*postgres:latest@sha256:15/,
  );
  const unread = { ...project("db"), "/images/old/json": refusal(500, "busy") };
  assert.equal((await up("-y db", {}, unread)).writes, "[]");
  const { err, writes } = await up("", {}, project("db", "tool"));
  assert.match(err, /tool-1 runs and is not among the services/);
  assert.equal(writes, "[]");
});

Deno.test("Ctrl-C ends a deployment's wait with 130, and reports no address", async () => {
  const files = { "compose.yaml": "services: {web: {image: x, ports: ['80:80']}}" };
  for (const line of ["up", "compose up --wait", "stack deploy -c compose.yaml work"]) {
    await using cluster = new CliCluster({
      answer: ({ path }) => void (path.includes("/deployments/") && env.interrupt()),
    });
    const env = new FakeEnvironment({ files, variables: { FLEET_HOST: cluster.agent.host } });
    assert.equal(await runCli(line.split(" "), env), 130, line);
    assert.match(env.err.text, /continues in the background. To cancel it: .*\n$/, line);
    assert.doesNotMatch(env.out.text, /converged|:80/, line);
  }
});

Deno.test("an unchanged up says one line, and only doctor names missing health checks", async () => {
  await using cluster = new CliCluster();
  const files = { "compose.yaml": FILE };
  const first = await cluster.fleet("up", { files });
  assert.deepEqual(first.out.match(/.*(converged|check).*/g), ["Stack work converged"]);
  for (const line of ["up", "up -d", "compose up -d"]) {
    const { out, err } = await cluster.fleet(line, { files });
    assert.equal(out + err, "Stack work is unchanged\n", line);
  }
  const notes = await healthCheckNotes(connect(cluster.agent.host));
  assert.deepEqual(notes.map(({ text }) => text), [
    "work_db, work_web have no health check, so fleet knows only that they run",
  ]);
});

Deno.test("a plain up succeeds only once the port of a domain is open", async () => {
  const files = {
    "compose.yaml": "services: {db: {image: x}, web: {image: x, x-domains: [a.lan:81]}}",
  };
  const Shut = { Domain: "a.lan", Why: "nothing listens on port 81" };
  const withPort = async (args: string, shutAt: (look: number) => object | false) => {
    let looks = 0;
    await using cluster = new CliCluster({
      answer: ({ path }) =>
        path.endsWith("/entrances")
          ? [{ Name: "work_web", Addresses: [], Notes: [], Shut: shutAt(looks++) || undefined }]
          : undefined,
    });
    const { code, err } = await cluster.fleet(`up ${args}`, { files });
    return [code, err.split("\n").filter((line) => /port 81|ending/.test(line))];
  };
  const waiting = "Waiting for a.lan: nothing listens on port 81";
  const failure = "error: a.lan is not served: nothing listens on port 81";
  assert.deepEqual(await withPort("", (look) => look < 3 && Shut), [0, []]);
  assert.deepEqual(await withPort("", (look) => look < 60 && Shut), [0, [waiting]]);
  assert.deepEqual(await withPort("-q --wait-timeout 30", () => Shut), [3, [waiting, failure]]);
  assert.deepEqual(
    await withPort("", () => ({ ...Shut, Failure: "keeps ending" })),
    [3, ["error: work_web keeps ending"]],
  );
  for (const args of ["-d", "db"]) assert.deepEqual(await withPort(args, () => Shut), [0, []]);
});

Deno.test("a stopped scheduled job refuses a forced run", async () => {
  await using cluster = new CliCluster();
  const job = "{image: x, deploy: {mode: replicated-job, labels: {fleet.schedule: '@daily'}}}";
  await cluster.fleet("up", { files: { "compose.yaml": `services: {job: ${job}}` } });
  await cluster.fleet("stop -d work_job");
  const { code, err } = await cluster.fleet("service update -d --force work_job");
  assert.match(err, /work_job is stopped, and so cannot run now: run "fleet start work_job"/);
  assert.equal(code, 1);
});
