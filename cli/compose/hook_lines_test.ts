import assert from "node:assert/strict";
import type { ApiTask } from "@/src/client/api_types.ts";
import type { Container } from "./containers.ts";
import { HookLines } from "./hook_lines.ts";

const web = (second: number, HookOutput: ApiTask["HookOutput"]) =>
  [{
    ...{ key: "web", index: 1, service: { Spec: {} } },
    task: { ID: "t", HookOutput, Status: { Timestamp: new Date(second * 1000).toISOString() } },
  }] as unknown as Container[];

Deno.test("an attached up shows each hook's output once, and none of an earlier start", () => {
  const lines = new HookLines(5_000, true);
  assert.deepEqual(lines.take(web(1, { post_start: "old" })), []);
  const stopped = web(9, { post_start: "old", pre_stop: "flushing\n\tdone" });
  assert.deepEqual(lines.take(stopped), ["web-1 ->  | flushing", "web-1 ->  | \tdone"]);
  assert.deepEqual(lines.take(stopped), []);
});
