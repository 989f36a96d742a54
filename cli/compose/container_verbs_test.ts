import assert from "node:assert/strict";
import { ONE_OFF_LABEL } from "@/src/model/services/one_off.ts";
import { composeCluster } from "@/tests/support/compose_cluster.ts";

const files = {
  "compose.yaml": `services:
  db: {image: postgres, volumes: ["rows:/data"]}
  web: {image: nginx, ports: ["8080:80"], scale: 2}
  tool: {image: x, profiles: [tools]}
volumes: {rows: {}}
`,
};

/** A deployed project whose engine can pause containers. */
async function deployed(answers: Readonly<Record<string, unknown>> = {}) {
  const paused = new Set<string>();
  const cluster = composeCluster({
    engine(path) {
      const [, id = "", what] = /^\/containers\/(work_.+)\/(\w+)$/.exec(path) ?? [];
      if (what === "pause") return paused.add(id) && {};
      if (what === "unpause") return paused.delete(id) ? {} : undefined;
      const ExposedPorts = { "443/tcp": {}, "80/tcp": {} };
      const State = { Paused: paused.has(id), Health: { Status: "healthy" } };
      return what === "json" ? { Path: "serve", State, Config: { ExposedPorts } } : undefined;
    },
    answer: ({ path }) => answers[path],
  });
  const fleet = (line: string, more = {}) =>
    cluster.fleet(`compose ${line}`, { files: { ...files, ...more }, variables: { HOME: "/h" } });
  await fleet("up -d");
  return { cluster, fleet, paused, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

Deno.test("pause freezes the named service, ps shows it, and unpause skips the others", async () => {
  await using shop = await deployed();
  assert.equal((await shop.fleet("pause db")).code, 0);
  assert.deepEqual([...shop.paused], ["work_db.1"]);
  assert.equal((await shop.fleet("ps --status paused --services")).out, "db\n");
  assert.match((await shop.fleet("ps db")).out, /Up .* \(Paused\)/);
  assert.equal((await shop.fleet("unpause")).code, 0);
  assert.deepEqual([...shop.paused], []);
});

Deno.test("ps shows what the image adds, in the format of Docker's settings", async () => {
  await using shop = await deployed();
  const settings = { psFormat: "{{.Command}} {{.Health}} {{.Ports}}" };
  const { out } = await shop.fleet("ps db", { "/h/.docker/config.json": JSON.stringify(settings) });
  assert.equal(out, '"serve" healthy 80/tcp, 443/tcp\n');
});

Deno.test("export, commit and attach give Docker's client the chosen replica", async () => {
  await using shop = await deployed();
  for (
    const [line, args] of [
      ["export -o web.tar --index 2 web", "export --output=web.tar -- work_web.2"],
      ["commit -m why db db:1", "commit --message=why -- work_db.1 db:1"],
      ["attach --no-stdin web", "attach --no-stdin -- work_web.1"],
    ] as const
  ) {
    const { env, err } = await shop.fleet(line);
    assert.equal(env.programs.at(-1)?.args.join(" "), args, err);
  }
});

Deno.test("exec reaches a container of run, unless a replica is asked for", async () => {
  await using shop = await deployed();
  const { api, agent } = shop.cluster;
  const { Spec } = shop.cluster.service("work_db")!;
  const Labels = { ...Spec.Labels, [ONE_OFF_LABEL]: "work_tool.1" };
  api.write((tx) =>
    tx.create("service", { ID: "run", Spec: { ...Spec, Name: "work_tool-run-1", Labels } })
  );
  await shop.fleet("exec tool true");
  assert.equal(agent.writes.at(-1)!.path, "/containers/work_tool-run-1.1/exec");
  assert.match((await shop.fleet("exec --index 1 tool true")).err, /is not running container #1/);
});

Deno.test("volumes lists the project's volumes with their nodes, also after down", async () => {
  const Volumes = [{ Name: "work_rows", Node: "h2" }, { Name: "other_rows", Node: "h1" }];
  await using shop = await deployed({ "/fleet/volumes": { Volumes } });
  assert.match((await shop.fleet("volumes")).out, /^DRIVER.*\nlocal +work_rows +h2\n$/);
  assert.equal((await shop.fleet("volumes -q web")).out, "");
  await shop.fleet("down");
  assert.equal((await shop.fleet("volumes -q")).out, "work_rows\n");
});

Deno.test("events has the project's containers of this node and of the others", async () => {
  const event = (Type: string, Action: string, Attributes: object) =>
    JSON.stringify({ Type, Action, Actor: { ID: "id", Attributes } });
  const labels = (project: string) => (
    { "com.docker.compose.project": project, "com.docker.compose.service": "db" }
  );
  const task = (node: string, state: string) =>
    event("task", "update", { service: "work_web", node, state });
  const lines = [
    ...[event("container", "pause", labels("work")), event("container", "die", labels("other"))],
    ...[task("node1", "failed"), task("far", "running"), task("far", "running")],
    task("far", "failed"),
  ];
  await using shop = await deployed({ "/events": new Response(lines.join("\n")) });
  const { out } = await shop.fleet("events --json");
  assert.deepEqual(
    out.trim().split("\n").map((line) => JSON.parse(line)).map((one) =>
      `${one.service} ${one.action}`
    ),
    ["db pause", "web start", "web die"],
  );
  assert.match((await shop.fleet("events wbe")).err, /has no service wbe/);
});

Deno.test("quiet progress silences up and pull", async () => {
  await using shop = await deployed();
  assert.equal((await shop.fleet("--progress quiet pull")).err, "");
  const variables = { COMPOSE_PROGRESS: "quiet" };
  const { code, err } = await shop.cluster.fleet("compose up -d", { files, variables });
  assert.equal(code, 0);
  assert.doesNotMatch(err, /unchanged|converged/);
});
