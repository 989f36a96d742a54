/** Updates of a node whose spec omits `Role` or `Availability`, as release 0.1.0 allowed. */
import assert from "node:assert/strict";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Node, NodeSpec } from "@/src/model/nodes/node.ts";
import { api } from "../cluster_api.ts";

/** A cluster with a second node that has `spec`. `ahead` is added to the version in a request. */
function clusterWith(spec: NodeSpec): {
  node(): Node;
  update(body: object, ahead?: number): Promise<Response>;
} {
  const { app, store } = api();
  const tx = new Transaction(store, 0);
  tx.create("node", { ...store.get("node", "node1")!, ID: "node2", Spec: spec });
  store.apply(store.index + 1, tx.changes());
  const node = (): Node => store.get("node", "node2")!;
  return {
    node,
    update: (body, ahead = 0) =>
      app(
        new Request(`http://fleet/nodes/node2/update?version=${node().Version.Index + ahead}`, {
          method: "POST",
          headers: { "content-type": "application/json" },
          body: JSON.stringify(body),
        }),
      ),
  };
}

Deno.test("an update may omit the role of a worker and the availability of an active node", async () => {
  for (
    const [Role, body, Availability] of [
      ["worker", {}, "active"],
      ["worker", { Availability: "drain" }, "drain"],
      ["manager", { Role: "manager" }, "active"],
    ] as const
  ) {
    const { node, update } = clusterWith({ Role, Availability: "active" });
    const response = await update({ ...body, Labels: { a: "b" } });
    assert.equal(response.status, 200, await response.text());
    assert.deepEqual(node().Spec, { Labels: { a: "b" }, Role, Availability });
  }
});

Deno.test("an omitted field neither demotes a manager nor activates a node", async () => {
  for (
    const [spec, field] of [
      [{ Role: "manager", Availability: "active" }, "Role"],
      [{ Role: "worker", Availability: "drain" }, "Availability"],
      [{ Role: "worker", Availability: "pause" }, "Availability"],
    ] as const
  ) {
    const { node, update } = clusterWith(spec);
    const response = await update({ Labels: { a: "b" } });
    assert.equal(response.status, 400);
    assert.match((await response.json()).message, new RegExp(`^invalid ${field}: "": send`));
    assert.deepEqual(node().Spec, spec);
  }
});

Deno.test("a manager that lacks the request's version of the node fills in no field", async () => {
  const { update } = clusterWith({ Role: "worker", Availability: "active" });
  assert.equal((await update({}, 1)).status, 400);
});
