import assert from "node:assert/strict";
import { needsAttention } from "./attention.ts";
import { checked, node, service, task } from "@/tests/support/problem_state.ts";

const causes = (state: Parameters<typeof checked>[0]) => needsAttention(checked(state).problems);

Deno.test("one cause is shown once, however many services suffer from it", () => {
  const ids = ["a", "b", "c"];
  const tasks = (state: string, status: (id: string) => object) =>
    causes({
      service: ids.map((id) => service(id)),
      task: ids.map((id) => task(state, status(id), { ServiceID: id })),
    }).map((cause) => cause.tasks);
  assert.deepEqual(tasks("pending", () => ({ Err: "no suitable node" })), [3]);
  assert.deepEqual(tasks("failed", (id) => ({ Err: `no mount ${id.repeat(12)}` })), [3]);
  const exit = { Err: "exit 1", ContainerStatus: { ContainerID: "c" } };
  assert.deepEqual(tasks("failed", () => exit), [1, 1, 1], "each program has its own reasons");
  assert.deepEqual(tasks("starting", () => ({})), [], "notices are left out");
});

Deno.test("an action is offered only if it applies to every subject", () => {
  assert.equal(causes({ node: [node("1", "down")] })[0]!.actions[0]!.Page, "#/node/1/remove");
  assert.deepEqual(causes({ node: [node("1", "down"), node("2", "down")] })[0]!.actions, []);
});
