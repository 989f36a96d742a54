import assert from "node:assert/strict";
import type { Backend } from "@/src/api/backend.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";
import { api } from "../cluster_api.ts";

Deno.test("without a majority, only nodes that a manager can reach are shown as ready", async () => {
  const nodes = ["node1", "node2", "node3"].map((ID) => ({
    ID,
    Spec: {},
    Status: { State: "ready" },
  })) as unknown as Node[];
  const view = { all: () => nodes } as unknown as View;
  const managers = [
    { nodeId: "node1", addr: "a", reachable: true, voter: true },
    { nodeId: "node2", addr: "b", reachable: false, voter: true },
  ];
  const states = async (stale: boolean) => {
    const backend = {
      read: (look: (view: View, nowMs: number) => unknown) =>
        Promise.resolve({ value: look(view, Date.now()), stale }),
      managersHeard: () => Promise.resolve({ leaderId: "", managers }),
    } as unknown as Partial<Backend>;
    const response = await api({ backend }).app(new Request("http://fleet/v1.41/nodes"));
    assert.equal(response.headers.get("fleet-stale"), stale ? "true" : null);
    return (await response.json() as Node[]).map(({ Status }) => Status.State);
  };
  assert.deepEqual(await states(true), ["ready", "down", "unknown"]);
  assert.deepEqual(await states(false), ["ready", "ready", "ready"]);
});
