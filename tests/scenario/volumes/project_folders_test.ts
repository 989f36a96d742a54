import assert from "node:assert/strict";
import { DataCluster } from "../../support/data_cluster.ts";

const beginsOn = (node: string, path = "/app/d") => ({
  Labels: { "io.fleet.folders": JSON.stringify({ [path]: node }), "io.fleet.volumes": "stay" },
});

Deno.test("a folder's tasks begin on the project's node, and wait for it", async () => {
  const cluster = new DataCluster(["n1", "n2", "n3"]);
  for (const node of ["n1", "n2"]) cluster.put(node, "/app/d");
  cluster.create("web", ["/app/d"], { ...beginsOn("n2"), Mode: { Replicated: { Replicas: 2 } } });
  cluster.create("reader", ["/app/d/in:ro"], beginsOn("n2", "/app/d/in"));
  await cluster.run();
  assert.deepEqual([...cluster.places("web"), ...cluster.places("reader")], ["n2", "n2", "n2"]);
  cluster.lose("n2");
  await cluster.run();
  assert.match(cluster.places("web")[0]!, /^waits for \/app\/d on n2/);
  assert.match(cluster.places("reader")[0]!, /^waits for \/app\/d\/in on n2.*fleet up/);
});

Deno.test("an empty folder yields to a filled one on another node", async () => {
  for (const filled of ["n1", "n3"]) {
    for (const labels of [beginsOn("n2"), {}]) {
      const cluster = new DataCluster(["n1", "n2", "n3"], "stay");
      cluster.put("n2", "/app/d", { isEmpty: true });
      cluster.put(filled, "/app/d");
      cluster.create("db", ["/app/d"], labels);
      await cluster.run();
      assert.deepEqual(cluster.places("db"), [filled]);
    }
  }
});
