import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import { BridgePorts } from "./bridge_ports.ts";
import { Faults } from "../../base/faults.ts";

function setUp() {
  const clock = new ManualClock();
  const faults = new Faults(clock);
  const node = {
    portsWithout: 1,
    refuses: false,
    passes: 0,
    known: [] as { device: string; address: string }[],
    elsewhere: ["veth1"],
    logged: [] as unknown[],
  };
  let plugged = () => {};
  const bridgePorts = new BridgePorts({
    clock,
    logger: {
      ...silentLogger,
      faults,
      log: (_, __, facts) => void node.logged.push(facts?.["error"]),
    },
    host: {
      ensure: async () => {
        if (node.refuses) throw new Error("refused");
        node.portsWithout = 0;
      },
      meshPorts: async () => ({ known: node.known, elsewhere: node.elsewhere }),
      watch: async (tell) => void (plugged = tell),
    },
  });
  const abort = new AbortController();
  const running = bridgePorts.run(abort.signal, () => node.passes++);
  const plug = () => {
    node.portsWithout++;
    plugged();
  };
  const stop = () => {
    abort.abort();
    return running;
  };
  return { clock, faults, node, bridgePorts, plug, stop };
}

Deno.test("hairpins: old containers get the mode with the first network, new ones in bursts", async () => {
  const { clock, node, bridgePorts, plug, stop } = setUp();
  plug();
  await clock.advance(1_000);
  deepStrictEqual(node.portsWithout, 2);
  bridgePorts.update(true, false);
  await clock.settle();
  deepStrictEqual(node.portsWithout, 0);
  plug();
  await clock.settle();
  deepStrictEqual(node.portsWithout, 1);
  await clock.advance(250);
  deepStrictEqual(node.portsWithout, 0);
  await stop();
});

Deno.test("hairpins: a failure is logged once, and each audit tries again", async () => {
  const { clock, node, bridgePorts, stop } = setUp();
  for (const refuses of [true, true, false]) {
    node.refuses = refuses;
    bridgePorts.update(true, true);
    await clock.advance(1_000);
  }
  deepStrictEqual([node.portsWithout, node.logged], [0, ["refused"]]);
  await stop();
});

Deno.test("only changed ports start a pass, also if hairpin mode fails", async () => {
  const { clock, node, bridgePorts, plug, stop } = setUp();
  node.refuses = true;
  bridgePorts.update(true, false, { name: "ingress", bridge: "fl-1" });
  for (const [device, passes] of [["veth1", 1], ["veth1", 1], ["veth2", 2]] as const) {
    node.elsewhere = [device];
    plug();
    await clock.advance(1_000);
    deepStrictEqual([node.passes, bridgePorts.onMesh?.elsewhere], [passes, [device]]);
  }
  await stop();
});

Deno.test("a port that is gone starts a pass only if it had an address on the mesh", async () => {
  const { clock, node, bridgePorts, plug, stop } = setUp();
  node.known = [{ device: "veth0", address: "10.0.0.7" }];
  bridgePorts.update(true, false, { name: "ingress", bridge: "fl-1" });
  await clock.advance(1_000);
  node.elsewhere = [];
  plug();
  await clock.advance(1_000);
  deepStrictEqual([node.passes, bridgePorts.onMesh?.elsewhere], [1, []]);
  node.known = [];
  plug();
  await clock.advance(1_000);
  deepStrictEqual(node.passes, 2);
  await stop();
});

Deno.test("a lasting failure is listed at the pace of an idle node's audits, until a success", async () => {
  const { clock, faults, node, bridgePorts, stop } = setUp();
  const listed = [];
  for (const refuses of [true, true, true, false]) {
    node.refuses = refuses;
    bridgePorts.update(true, true);
    await clock.advance(1_000);
    listed.push(faults.listed()["container-network"]);
    await clock.advance(59_000);
  }
  const reason = "tasks may not reach themselves by their service's name (refused)";
  deepStrictEqual(listed, [undefined, undefined, reason, undefined]);
  await stop();
});
