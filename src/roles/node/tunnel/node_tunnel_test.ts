import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { Faults } from "../../../base/faults.ts";
import { silentLogger } from "../../../base/log.ts";
import { NodeTunnel } from "./node_tunnel.ts";

Deno.test("a failed removal of the tunnel is listed, and repeated until it succeeds", async () => {
  const clock = new ManualClock();
  const faults = new Faults(clock);
  let stored: string | undefined = JSON.stringify({ nodeId: "n", keys: {}, plan: { members: [] } });
  let isBroken = true;
  const tunnel = new NodeTunnel({
    nodeId: "n",
    clock,
    logger: { ...silentLogger, faults },
    files: { read: () => stored, remove: () => stored = undefined },
    device: { remove: async () => assert(!isBroken, "timed out") },
  } as never);
  await tunnel.start();
  tunnel.tell(undefined);
  await clock.advance(5_000);
  assert.deepEqual(faults.listed(), { "wireguard-down": "timed out" });
  isBroken = false;
  await clock.advance(5_000);
  assert.deepEqual([faults.listed(), stored, clock.timers], [{}, undefined, 0]);
  await tunnel.stop();
});
