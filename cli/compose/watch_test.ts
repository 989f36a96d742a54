import assert from "node:assert/strict";
import type { VerbContext } from "../verb.ts";
import { haveEnded, watch } from "./watch.ts";

/** A manager whose task has the next of `states` after each change. No time passes. */
function manager(states: readonly (readonly [state: string, desired: string])[]) {
  const service = { ID: "s", Spec: { Name: "shop_web", Mode: { Replicated: { Replicas: 1 } } } };
  let step = 0;
  const get = (path: string, { query }: { query: { after?: number } }) => {
    if (path === "/services") return [service];
    if (path !== "/tasks") return { Mark: query.after === undefined ? step : ++step };
    const [State, DesiredState] = states[step]!;
    return [{ ID: "t", ServiceID: "s", Slot: 1, DesiredState, Status: { State }, Spec: {} }];
  };
  const client = { get: async (...given: Parameters<typeof get>) => get(...given) };
  const env = { now: () => 0, sleep: () => new Promise(() => {}) };
  const project = { name: "shop", services: [{ key: "web", service }] };
  return { context: { client, env } as unknown as VerbContext, project: project as never };
}

Deno.test("a change wakes a wait, which takes no end for final before the leader has seen it", async () => {
  const { context, project } = manager([
    ["running", "running"],
    ["failed", "running"],
    ["running", "running"],
    ["complete", "shutdown"],
  ]);
  const last = await watch(context, project, (seen) => haveEnded(seen) ? seen.tasks[0] : undefined);
  assert.equal(last.Status.State, "complete");
});
