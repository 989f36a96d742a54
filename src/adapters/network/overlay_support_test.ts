import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { EspHost } from "./esp_host.ts";
import { OverlaySupportCheck } from "./overlay_support.ts";
import type { runTool } from "./run_tool.ts";

const ADDRESSES = JSON.stringify([
  { ifname: "eth0", mtu: 1500, addr_info: [{ local: "10.0.0.1", prefixlen: 24 }] },
]);

function machine() {
  const clock = new ManualClock();
  const state = { text: "eth0", hasNft: true, checks: 0 };
  const run: typeof runTool = ([tool, ...args]) => {
    if (tool === "nft") {
      state.checks++;
      return Promise.resolve({ success: state.hasNft, stdout: "", stderr: "" });
    }
    const stdout = args.includes("addr") ? ADDRESSES : "[]";
    return Promise.resolve({ success: true, stdout, stderr: "" });
  };
  const check = new OverlaySupportCheck(new EspHost(run), clock, run, () => state.text);
  const recent = () => check.recent("10.0.0.1", new AbortController().signal);
  return { clock, state, recent };
}

Deno.test("an unchanged machine is not checked again for five minutes", async () => {
  const { clock, state, recent } = machine();
  const first = await recent();
  assert.equal(first.Problem, undefined);
  await clock.advance(4 * 60_000);
  assert.deepEqual(await recent(), first);
  assert.equal(state.checks, 1);
  await clock.advance(60_000);
  await recent();
  assert.equal(state.checks, 2);
});

Deno.test("a changed machine, and one with a problem, is checked again", async () => {
  const { state, recent } = machine();
  await recent();
  state.text = "eth0 eth1";
  state.hasNft = false;
  assert.match((await recent()).Problem!, /nftables does not work/);
  state.hasNft = true;
  assert.equal((await recent()).Problem, undefined);
  assert.equal(state.checks, 3);
});
