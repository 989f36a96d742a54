import assert from "node:assert/strict";
import { isStopped } from "../../src/model/stopped.ts";
import { composeCluster } from "../../tests/support/compose_cluster.ts";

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
