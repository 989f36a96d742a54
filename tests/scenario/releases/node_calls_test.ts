import assert from "node:assert/strict";
import { sleep } from "@/src/base/clock.ts";
import { textOf } from "@/src/base/http/answer.ts";
import { resultOf } from "@/src/base/http/result_lines.ts";
import { PROXY_CALLS } from "@/src/features/domains/model/proxy_calls.ts";
import { FLOATING_CALLS } from "@/src/features/floating/model/floating.ts";
import { IMAGE_CALLS } from "@/src/features/images/model/image_calls.ts";
import { STACK_CALLS } from "@/src/features/stacks/stack_calls.model.ts";
import { UPDATE_CALLS } from "@/src/features/updates/job/model/update_calls.ts";
import { BACKUP_CALLS, STATE_CALLS } from "@/src/features/backups/repository/model/backup_calls.ts";
import { CHECK_CALLS } from "@/src/features/backups/checks/check_calls.model.ts";
import { FILE_CALLS } from "@/src/features/backups/files/file_calls.model.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { DASHBOARD_CALLS, KERNEL_CALLS, MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { LEASE_CALLS } from "@/src/model/calls/lease_calls.ts";
import {
  type CallProgress,
  encodeCall,
  type NodeCall,
  UNLIMITED,
} from "@/src/model/calls/node_call.ts";
import type { OwnAnswers } from "@/src/roles/exchange/node.ts";
import { answering, type CallContext, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { REPLACE_CALLS } from "@/src/features/volumes/replace/model/replace_calls.ts";
import { CHECKPOINT_CALLS } from "@/src/features/volumes/checkpoints/checkpoint.model.ts";
import { CROSSING_CALLS } from "@/src/model/upgrade/gate.ts";

const CALLS: Readonly<Record<string, NodeCall>> = {
  ...{ ...MACHINE_CALLS, ...KERNEL_CALLS, ...DASHBOARD_CALLS, ...LEASE_CALLS, ...STACK_CALLS },
  ...{ ...PROXY_CALLS, ...FLOATING_CALLS, ...IMAGE_CALLS, ...UPDATE_CALLS },
  ...{ ...DATA_CALLS, ...REPLACE_CALLS, ...CHECKPOINT_CALLS },
  ...{ ...BACKUP_CALLS, ...STATE_CALLS, ...CHECK_CALLS, ...FILE_CALLS },
};
/** Each line has a request of the last release, the form of its answer, and perhaps a result. */
const RELEASED = Deno.readTextFileSync(new URL("../testdata/node_calls.txt", import.meta.url))
  .trim().split("\n").map((line) => {
    const [path = "", form, result] = line.split(" ");
    return { path, form, result, call: CALLS[path.split("?")[0]!]! };
  });
const { signal } = new AbortController();

const nodeWith = (call: NodeCall, handler: (args: unknown, context: CallContext) => unknown) =>
  answering([serveCalls({ [call.name]: call }, { [call.name]: handler as never })]);
const linkTo = (node: OwnAnswers, clock = new ManualClock()): NodeLink => (
  { clock, ask: (_, path, signal) => node.answer(path, signal) }
);
const parameters = (path: string) =>
  Object.fromEntries(
    [...new URLSearchParams(path.split("?")[1])].map((
      [key, text],
    ) => [key, /^[[{]/.test(text) ? JSON.parse(text) : text]),
  );

// A leader of 0.7.0 has no gate, so it sends these calls to upgraded nodes.
Deno.test("every released call keeps its name, its parameters and the form of its answer", async () => {
  assert.deepEqual(RELEASED.filter(({ call }) => !call).map(({ path }) => path), []);
  for (const { path, form, result = "null", call } of RELEASED) {
    let args: unknown;
    const node = nodeWith(call, (given) => {
      args = given;
      return form === "bytes" ? new Response(result).body : JSON.parse(result);
    });
    const text = await textOf(await node.answer(path, signal), Infinity);
    assert.equal(text, form === "lines" ? `{"Result":${result}}\n` : result, path);
    assert.partialDeepStrictEqual(parameters(encodeCall(call, args)), parameters(path));
    // The gate lets only the crossing calls reach an older node, so only their answers must be read.
    if (result === "null" || !CROSSING_CALLS.has(call.name)) continue;
    assert.partialDeepStrictEqual(
      await callNode(linkTo(node), "n", call, args, {}),
      JSON.parse(result),
    );
  }
});

Deno.test("no handler gets a bad name, snapshot or repository", async () => {
  const faults = [
    [/(name=|"name":"|names=\["|"names":\[")a\b/, "$1../a"],
    [/"\/nas"/, '"nas"'],
    [/"env":\{\}/, '"env":{"PATH":"/tmp"}'],
    [/"snapshot":"\w+"/, '"snapshot":"latest"'],
    [/"at":"/, '"at":"/'],
    [/store=\w+/, "store=other"],
  ] as const;
  for (const [good, bad] of faults) {
    const affected = RELEASED.filter(({ path }) => good.test(path));
    assert.notEqual(affected.length, 0);
    for (const { path, call } of affected) {
      const answer = nodeWith(call, () => null).answer(path.replace(good, bad), signal);
      await assert.rejects(answer.then(resultOf), { kind: "invalid" }, path);
    }
  }
});

Deno.test("progress reaches the caller, and puts off only the limit on silence", async () => {
  for (const [timeoutMs, lines] of [[UNLIMITED, 5], [2_500, 3]] as const) {
    const call = { ...DATA_CALLS.volumes, timeoutMs, silenceMs: 1_500 };
    const [clock, heard] = [new ManualClock(), [] as CallProgress[]];
    const node = nodeWith(call, async (_, { say, signal }) => {
      for (let Bytes = 1; Bytes <= 5; Bytes++) {
        say({ Bytes });
        await sleep(clock, Bytes < 5 ? 1_000 : 60_000, signal);
      }
    });
    const onProgress = (line: CallProgress) => heard.push(line);
    const end = assert.rejects(callNode(linkTo(node, clock), "n", call, {}, { onProgress }), {
      kind: "timeout",
    });
    await clock.settle();
    await clock.advance(70_000);
    await end;
    assert.deepEqual(heard.at(-1), { Bytes: lines });
  }
});
