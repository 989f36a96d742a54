import assert from "node:assert/strict";
import { isStopped } from "@/src/model/services/stopped.ts";
import { composeCluster } from "@/tests/support/compose_cluster.ts";
import { refusal } from "../testing/fake_agent.ts";

const files = {
  "compose.yaml": `services:
  db: {image: postgres}
  cache: {image: redis}
  setup: {image: done}
  other: {image: x}
  web: {image: nginx, depends_on: [db, cache, setup]}
`,
};

Deno.test("run starts the dependencies that are stopped or have ended, and leaves the others", async () => {
  await using cluster = composeCluster();
  for (const line of ["up -d", "stop db other"]) await cluster.fleet(`compose ${line}`, { files });
  const service = (key: string) => cluster.api.store.byName("service", `work_${key}`)!;
  const versions = () => ["cache", "setup"].map((key) => service(key).SpecVersion!.Index);
  const stopped = () => ["db", "other"].map((key) => isStopped(service(key).Spec));
  // This cluster cannot attach, so each command ends after the container's creation.
  await cluster.fleet("compose run --no-deps web", { files });
  assert.deepEqual([stopped(), versions()], [[true, true], [1, 1]]);
  await cluster.fleet("compose run web", { files });
  assert.deepEqual([stopped(), versions()], [[false, true], [1, 2]]);
});

Deno.test("run does not advise moving the folder of --volume to the data", async () => {
  const apart = "its volumes are on different nodes (a on h2, /b on h1): fleet volume move /b h2";
  await using cluster = composeCluster({
    answer: ({ path }) => path.endsWith("/deploy") ? refusal(409, apart) : undefined,
  });
  const { err } = await cluster.fleet("compose run -v /b:/b other", { files });
  assert.match(err, /\(a on h2, \/b on h1\): add :ro .* through a pipe/);
  assert.match((await cluster.fleet("compose run other", { files })).err, /fleet volume move/);
});

Deno.test("run --detach keeps the input open, so that a shell stays", async () => {
  await using cluster = composeCluster();
  await cluster.fleet("compose run -d --name shell other sh", { files });
  assert.equal(cluster.service("work_shell")!.Spec.TaskTemplate!.ContainerSpec!.OpenStdin, true);
});

Deno.test("run -e with a name that has no value changes nothing", async () => {
  await using cluster = composeCluster();
  const files = {
    "compose.yaml": "services: {web: {image: x, environment: [OWN=1]}}",
    "/work/.env": "SET=2",
  };
  await cluster.fleet("compose run -d --name one -e OWN -e SET -e OF_IMAGE web", { files });
  const { Env } = cluster.service("work_one")!.Spec.TaskTemplate!.ContainerSpec!;
  assert.deepEqual(Env, ["OWN=1", "SET=2"]);
});

Deno.test("run lists the project's services if it is given an unknown one", async () => {
  await using cluster = composeCluster();
  const { code, err } = await cluster.fleet("compose run wbe", { files });
  assert.equal(code, 1);
  assert.match(err, /wbe.*\bweb\b/);
});

Deno.test("run -v takes a declared volume from the project, and any other by its name", async () => {
  await using cluster = composeCluster();
  const files = {
    "compose.yaml": "include: [more.yaml]\nservices: {web: {image: x}}",
    "/work/more.yaml": "volumes: {rows: {}}",
  };
  await cluster.fleet("compose run -d --name one -v rows:/a -v other:/b web", { files });
  const { Mounts } = cluster.service("work_one")!.Spec.TaskTemplate!.ContainerSpec!;
  assert.deepEqual(Mounts!.map(({ Source }) => Source), ["work_rows", "other"]);
});
