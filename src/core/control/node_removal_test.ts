import { strictEqual, throws } from "node:assert/strict";
import { CONTROL_NOW, controlContext } from "@/tests/support/control_context.ts";
import type { Cluster } from "../../model/cluster/cluster.ts";
import type { Node } from "../../model/nodes/node.ts";
import { removeNode } from "./nodes.ts";

/** Removes a node without force; `members` are the managers in the raft group. */
function remove(node: Partial<Node>, members: readonly string[] = ["m1"]): void {
  const managers = members.map((nodeId) => ({ nodeId, reachable: true }));
  const context = { ...controlContext(), managers };
  const { tx } = context;
  tx.create("cluster", { ID: "c", Spec: {} } as unknown as Cluster);
  tx.create("node", {
    ID: "n1",
    Spec: { Role: "worker" },
    Role: "worker",
    Status: { State: "unknown" },
    CertificateExpiry: new Date(CONTROL_NOW).toISOString(),
    ...node,
  });
  removeNode(context, { id: "n1", force: false });
  strictEqual(tx.get("node", "n1"), undefined);
}

const MANAGER = { Spec: { Role: "manager" }, Role: "manager" } as const;

Deno.test("a node that joined but never connected can be removed without force", () => {
  remove({});
  remove(MANAGER);
  throws(() => remove(MANAGER, ["m1", "n1"]), /is a member of the raft cluster/);
});

Deno.test("a node that was connected is removed without force only if it is down", () => {
  const Description = { Hostname: "h1" };
  throws(() => remove({ Description }), /is not down/);
  throws(() => remove({ Description, ...MANAGER }), /must be demoted/);
  remove({ Description, Status: { State: "down" } });
});
