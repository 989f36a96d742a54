/** Commands must not take something that they cannot read for something that is absent. */
import assert from "node:assert/strict";
import { CliCluster } from "@/tests/support/cli_cluster.ts";
import { runCli } from "./main.ts";
import { type Answer, FakeAgent, refusal } from "./testing/fake_agent.ts";
import { FakeEnvironment, runFleet } from "./testing/fake_environment.ts";
import { answerFixture, SERVICES } from "./testing/fixture.ts";

const FILE = "services: {db: {image: postgres}}";

/** Runs a command while the file at `path` cannot be read. */
async function withUnreadable(
  path: string,
  command: string,
  answer: Answer = () => undefined,
  error: Error = new Deno.errors.PermissionDenied("Permission denied"),
) {
  await using cluster = new CliCluster({ answer });
  const { agent } = cluster;
  const env = new FakeEnvironment({
    variables: { FLEET_HOST: agent.host },
    files: { "compose.yaml": FILE, "/compose.yaml": `name: above\n${FILE}` },
  });
  const read = env.readFile.bind(env);
  env.readFile = (name) => name === path ? Promise.reject(error) : read(name);
  const code = await runCli(command.split(" "), env);
  return { code, err: env.err.text, changes: [...agent.writes, ...env.sshCalls] };
}

const failingAt = (paths: string[], answers: Record<string, unknown> = {}) =>
  new FakeAgent((request) =>
    paths.includes(request.path)
      ? refusal(503, "busy")
      : answers[request.path] ?? answerFixture(request)
  );

for (
  const [path, command] of [
    ["compose.yaml", "down"],
    ["compose.override.yaml", "stack deploy --detach shop"],
    ["/work/.env", "up --dry-run"],
  ] as const
) {
  Deno.test(`${command} stops at an unreadable ${path}`, async () => {
    const { code, err, changes } = await withUnreadable(path, command);
    assert(err.includes(`${path} cannot be read: Permission denied`), err);
    assert.deepEqual([code, changes], [2, []]);
  });
}

Deno.test("a folder named .env, such as Python's, stops nothing", async () => {
  const error = new Deno.errors.IsADirectory("Is a directory");
  assert.equal((await withUnreadable("/work/.env", "up --dry-run", undefined, error)).code, 0);
});

Deno.test("machine add installs nothing unchecked because the release key is unreadable", async () => {
  const command = "machine add --from https://releases.example far";
  const { err, changes } = await withUnreadable("/etc/fleet/release.pem", command, answerFixture);
  assert.match(err, /cannot read \/etc\/fleet\/release.pem/);
  assert.deepEqual(changes, []);
});

Deno.test("a terminal asks before a node parts with data that cannot be listed", async () => {
  await using agent = failingAt(["/fleet/volumes", "/volumes", "/containers/json"], {
    "/fleet/info": { NodeID: "n1" },
  });
  for (const command of ["node drain h1", "node rm h1", "leave"]) {
    const { err } = await runFleet(command.split(" "), {
      host: agent.host,
      isTTY: true,
      stdin: "n\n",
    });
    assert.match(err, /data cannot be listed.*busy/, command);
    assert.deepEqual(agent.writes, []);
  }
});

Deno.test("restart --node changes nothing while the place of the data is unknown", async () => {
  const ContainerSpec = { Mounts: [{ Type: "volume", Source: "data", Target: "/data" }] };
  await using agent = failingAt(["/fleet/volumes"], {
    "/services": [{ ...SERVICES[0]!, Spec: { Name: "db", TaskTemplate: { ContainerSpec } } }],
  });
  const { code } = await runFleet(["restart", "--node", "h2", "db"], { host: agent.host });
  assert.deepEqual([code, agent.writes], [1, []]);
});

Deno.test("machine rm says before its question that it knows neither role nor data", async () => {
  await using agent = failingAt(["/nodes"]);
  const { err, env } = await runFleet(["machine", "rm", "h1"], { host: agent.host });
  assert.match(err, /No manager lists h1.*quorum/);
  assert.deepEqual(env.sshCalls, []);
});

Deno.test("doctor says that it has not checked the cluster", async () => {
  await using agent = failingAt(["/info"]);
  const { out } = await runFleet(["doctor"], { host: agent.host });
  assert.match(out, /^error +cluster: not checked.*busy/m);
});

Deno.test("image push says when it takes the node's image instead of this machine's", async () => {
  await using agent = failingAt([]);
  await using engine = failingAt(["/info"]);
  const env = new FakeEnvironment({
    variables: { FLEET_HOST: "ssh://far", DOCKER_HOST: engine.host },
  });
  env.sshTunnel = () => Promise.resolve({ socket: agent.host.slice("unix://".length), close() {} });
  await runCli(["image", "push", "web:2"], env);
  assert.match(env.err.text, /web:2 comes from the engine of far/);
});
