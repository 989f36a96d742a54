/** Which image a deployment gets, and what happens at a registry's limit. */
import assert from "node:assert/strict";
import { CliCluster } from "@/tests/support/cli_cluster.ts";
import { refusal } from "../testing/fake_agent.ts";

const digest = (pair: number) => `sha256:${String(pair).repeat(32)}`;
const SAID = "toomanyrequests: You have reached your unauthenticated pull rate limit.";
const REFUSED = /docker\.io has had too many requests.*db:2.*fleet registry login docker\.io/;

function world() {
  const answers: Record<string, () => unknown> = {};
  const cluster = new CliCluster({ engine: (path) => answers[path]?.() });
  return {
    ...{ answers, cluster, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() },
    runs: () => cluster.service("work_db")?.Spec.TaskTemplate?.ContainerSpec?.Image,
    fleet: (command: string, image = "db:1") =>
      cluster.fleet(command, { files: { "compose.yaml": `services: {db: {image: "${image}"}}` } }),
  };
}

Deno.test("at a registry's limit, a service keeps running, and the message says why", async () => {
  await using w = world();
  w.answers["/images/db:1/json"] = () => ({ RepoDigests: [`db@${digest(11)}`] });
  await w.fleet("up");
  for (const tag of [1, 2]) w.answers[`/distribution/db:${tag}/json`] = () => refusal(500, SAID);
  w.answers["/images/create"] = () => new Response(`{"status":"Pulling"}\n{"error":"${SAID}"}\n`);
  const same = await w.fleet("up --pull always");
  assert.equal(same.code, 0, same.err);
  assert.match(same.err, /db:1 could not be resolved .*toomanyrequests.*keeps its image/);
  for (
    const command of [
      "up",
      "stack deploy -c compose.yaml work",
      "service update -d --image db:2 work_db",
      "service create -d db:2",
    ]
  ) {
    const { code, err } = await w.fleet(command, "db:2");
    assert.match(err, REFUSED, command);
    assert.deepEqual([code !== 0, w.runs()], [true, `db:1@${digest(11)}`], command);
  }
  const response = await w.cluster.api.app(
    new Request("http://fleet/services/create?resolveImage=true", {
      ...{ method: "POST", headers: { "content-type": "application/json" } },
      body: JSON.stringify({ TaskTemplate: { ContainerSpec: { Image: "db:2" } } }),
    }),
  );
  assert.match(await response.text(), REFUSED);

  // The limit can also be reached between the lookup and the pull.
  w.answers["/distribution/db:2/json"] = () => ({ Descriptor: { digest: digest(22) } });
  assert.match((await w.fleet("up", "db:2")).err, REFUSED);
  assert.equal(w.runs(), `db:1@${digest(11)}`);
});

Deno.test("a failed lookup or pull is told with its reason", async () => {
  await using w = world();
  w.answers["/distribution/db:1/json"] = () => refusal(500, "no route to host");
  w.answers["/images/create"] = () => refusal(500, "no space left on device");
  assert.match((await w.fleet("service create -d db:1")).err, /resolved .*\(no route to host\)/);
  assert.match(
    (await w.fleet("up")).err,
    /cannot be read on this node \(no space left on device\)/,
  );
});

Deno.test("down and up do not go back to the engine's older image of the tag", async () => {
  await using w = world();
  const image = (pair: number) => () => ({
    ...{ Id: digest(pair), Created: `20${pair}-01-01T00:00:00Z` },
    RepoDigests: [`db@${digest(pair)}`],
  });
  w.answers["/images/db:1/json"] = image(11);
  w.answers["/distribution/db:1/json"] = () => ({ Descriptor: { digest: digest(22) } });
  w.answers[`/images/db:1@${digest(22)}/json`] = image(22);
  await w.fleet("up --pull always");
  const again = async () => (await w.fleet("down"), await w.fleet("up"), w.runs());
  assert.equal(await again(), `db:1@${digest(22)}`);
  w.answers["/images/db:1/json"] = image(33);
  assert.equal(await again(), `db:1@${digest(33)}`, "after docker pull");
});

Deno.test("an image that came from the cluster's copy keeps its digest", async () => {
  await using w = world();
  w.answers["/images/db:1/json"] = () => ({
    RepoDigests: [`127.0.0.1:2378/docker.io/library/db@${digest(11)}`],
  });
  await w.fleet("up");
  assert.equal(w.runs(), `db:1@${digest(11)}`);
});

Deno.test("a single node pulls a new image by its tag, and a later lookup changes nothing", async () => {
  await using w = world();
  const pulled = () => ({ RepoDigests: [`db@${digest(11)}`] });
  w.answers["/images/create"] = () => {
    w.answers["/images/db:1/json"] = w.answers[`/images/db:1@${digest(11)}/json`] = pulled;
    return {};
  };
  w.answers["/distribution/db:1/json"] = () => (
    { Descriptor: { digest: digest(11) }, Platforms: [{ os: "linux", architecture: "amd64" }] }
  );
  await w.fleet("up");
  assert.equal(w.runs(), `db:1@${digest(11)}`);
  assert.deepEqual(w.cluster.api.asked.filter((path) => path.includes("/distribution/")), []);
  const spec = () => w.cluster.service("work_db")!.Spec;
  const before = spec();
  await w.fleet("up --pull always");
  assert.deepEqual(spec(), before);
});
