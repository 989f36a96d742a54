import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import type { RpcCaller } from "../../model/calls/rpc.ts";
import { BulkStreams } from "../bulk_streams.ts";
import { SessionTransport } from "./session_transport.ts";

Deno.test("a new session does not answer on a connection from the node's old address", async () => {
  const { signal } = new AbortController();
  let ownAddress = "old";
  const dialer = {
    connect(address: string) {
      const from = ownAddress;
      return Promise.resolve({
        address,
        peer: { role: "manager", nodeId: "m" },
        closed: signal,
        call: () => Promise.resolve({ nodeId: "m", addr: address }),
        open: () => ({ meta: from }),
      } as unknown as RpcCaller);
    },
  };
  const bulk = new BulkStreams({ dialer, clock: new ManualClock() });
  const transport = new SessionTransport({ dialer, bulk, managers: () => ["m:2377"] });
  for (ownAddress of ["old", "new"]) {
    const { stream, release } = await (await transport.open(signal)).openExchange("r");
    assert.equal(stream.meta, ownAddress);
    release();
  }
});

Deno.test("a session ends once another manager is known to lead", async () => {
  const { signal } = new AbortController();
  let isOpen = true;
  const dialer = {
    connect: (address: string) =>
      Promise.resolve({
        address,
        peer: { role: "manager", nodeId: "m" },
        call: () => Promise.resolve({ nodeId: "m", addr: address }),
        open: () => ({ cancel: () => isOpen = false }),
        close: () => {},
      } as unknown as RpcCaller),
  };
  const bulk = new BulkStreams({ dialer, clock: new ManualClock() });
  const transport = new SessionTransport({ dialer, bulk, managers: () => ["m:2377"] });
  await transport.open(signal);
  transport.followLeader("m");
  assert.equal(isOpen, true);
  transport.followLeader("other");
  assert.equal(isOpen, false);
});
