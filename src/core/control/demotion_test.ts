import { strictEqual, throws } from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import { updateNode } from "./nodes.ts";

/**
 * Demotes the node `m1`. `others` lists the other nodes that have the manager role, and `members`
 * lists the other nodes that are in the raft group. `m1` is both a manager and in the raft group.
 */
function demote(others: readonly string[], members: readonly string[]): void {
  const managers = ["m1", ...members].map((nodeId) => ({ nodeId, reachable: true }));
  const context = { ...controlContext(), managers };
  const { tx } = context;
  for (const ID of ["m1", ...others]) {
    tx.create("node", {
      ID,
      Spec: { Role: "manager" },
      Role: "manager",
      Status: { State: "ready" },
    });
  }
  const version = tx.get("node", "m1")!.Version.Index;
  updateNode(context, { id: "m1", version, spec: { Role: "worker" } });
  strictEqual(tx.get("node", "m1")?.Spec.Role, "worker");
}

Deno.test("a manager is demoted only when another node has become a manager", () => {
  demote(["n2"], ["n2"]);
  throws(() => demote([], []), /the last manager/);
  throws(() => demote(["n2"], []), {
    kind: "invalid",
    message:
      "node m1 is still the only manager: demote it when the promoted node is a manager, too (fleet node ls)",
  });
});
