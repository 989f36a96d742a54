import assert from "node:assert/strict";
import { FleetError } from "../../base/errors.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { RpcContext, RpcStream } from "../../model/calls/rpc.ts";
import type { View } from "../../model/view.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { LeaderExchanges } from "./leader.ts";

const request = { taskId: "", nodeId: "n1", path: "about" };

class World {
  readonly clock = new ManualClock();
  readonly sent: string[] = [];
  connected = false;
  readonly exchanges = new LeaderExchanges(this.clock, () => `r${++this.#ids}`);
  #ids = 0;

  constructor(readonly state: Node["Status"]["State"]) {}

  open() {
    const node = {
      ID: "n1",
      Spec: { Name: "h1" },
      Description: { Hostname: "h1" },
      Status: { State: this.state },
    };
    const view = { get: () => node } as unknown as View;
    const send = (nodeId: string, requestId: string) => {
      if (this.connected) this.sent.push(`${nodeId} ${requestId}`);
      return this.connected;
    };
    return this.exchanges.open(view, request, send, new AbortController().signal);
  }
}

Deno.test("an exchange waits for a node that reconnects after a change of leader", async () => {
  for (const state of ["unknown", "ready"] as const) {
    const world = new World(state);
    const opened = world.open();
    world.exchanges.connected("n2");
    world.connected = true;
    assert.deepEqual(world.sent, []);
    world.exchanges.connected("n1");
    world.exchanges.connected("n1");
    assert.deepEqual(world.sent, ["n1 r1"], "told once");
    const stream = { meta: { requestId: "r1" }, cancel: () => {} } as unknown as RpcStream;
    const served = world.exchanges.serve(
      stream,
      { peer: { role: "worker", nodeId: "n1" } } as unknown as RpcContext,
    );
    const { stream: got, release } = await opened;
    assert.equal(got, stream);
    release();
    await served;
  }
});

Deno.test("a node without a session is reported after five seconds, a node that is down at once", async () => {
  const world = new World("unknown");
  const opened = assert.rejects(
    world.open(),
    (error) =>
      error instanceof FleetError && /node h1 is not connected \(about\)/.test(error.message),
  );
  await world.clock.advance(5_000);
  await opened;
  await assert.rejects(new World("down").open(), /node h1 is not connected \(about\)/);
});
