import assert from "node:assert/strict";
import { composeCluster } from "@/tests/support/compose_cluster.ts";

const files = { "compose.yaml": "networks: {proxy: {}}\nvolumes: {spare: {}, old: {}}" };

Deno.test("--all-resources creates what no service uses, also without any service", async () => {
  const Volumes = [{ Name: "work_old" }];
  await using cluster = composeCluster({
    answer({ path }) {
      if (path.endsWith("/volumes/create")) Volumes.push({ Name: "work_spare" });
      return path.endsWith("/fleet/volumes") ? Response.json({ Volumes }) : undefined;
    },
  });
  const fleet = (line: string) => cluster.fleet(`compose ${line}`, { files });
  assert.match((await fleet("up")).err, /has no service to start/);
  assert.match((await fleet("--all-resources up --dry-run")).err, /work_proxy would be created/);
  const { code, err } = await fleet("--all-resources up");
  assert.deepEqual([code, err], [0, "Network work_proxy Created\nVolume work_spare Created\n"]);
  assert.equal((await fleet("--all-resources create")).err, "");
  assert.doesNotMatch((await fleet("config")).out, /work_spare/);
  assert.match((await fleet("--all-resources config")).out, /name: work_spare/);
  assert.match(
    (await fleet("--all-resources down -v")).err,
    /No service uses work_old, so it stays/,
  );
  assert.equal(cluster.api.store.byName("network", "work_proxy"), undefined);
});

Deno.test("down --volumes does not advise deleting a declared volume that another app has used", async () => {
  const Volumes = [{ Name: "work_old", UsedAt: "2026-01-01T00:00:00Z" }];
  await using cluster = composeCluster({
    answer: ({ path }) => path.endsWith("/fleet/volumes") ? Response.json({ Volumes }) : undefined,
  });
  const { err } = await cluster.fleet("compose --all-resources down -v", { files });
  assert.match(err, /work_old stays/);
  assert.doesNotMatch(err, /volume rm/);
});
