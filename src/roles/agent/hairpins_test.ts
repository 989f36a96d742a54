import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import { Hairpins } from "./hairpins.ts";

function setUp() {
  const clock = new ManualClock();
  const node = { portsWithout: 1, refuses: false, logged: [] as unknown[] };
  let plugged = () => {};
  const hairpins = new Hairpins({
    clock,
    logger: { ...silentLogger, log: (_, __, facts) => void node.logged.push(facts?.["error"]) },
    host: {
      ensure: async () => {
        if (node.refuses) throw new Error("refused");
        node.portsWithout = 0;
      },
      watch: async (tell) => void (plugged = tell),
    },
  });
  const abort = new AbortController();
  const running = hairpins.run(abort.signal);
  const plug = () => {
    node.portsWithout++;
    plugged();
  };
  const stop = () => {
    abort.abort();
    return running;
  };
  return { clock, node, hairpins, plug, stop };
}

Deno.test("hairpins: old containers get the mode with the first network, new ones in bursts", async () => {
  const { clock, node, hairpins, plug, stop } = setUp();
  plug();
  await clock.advance(1_000);
  deepStrictEqual(node.portsWithout, 2);
  hairpins.update(true, false);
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
  const { clock, node, hairpins, stop } = setUp();
  for (const refuses of [true, true, false]) {
    node.refuses = refuses;
    hairpins.update(true, true);
    await clock.advance(1_000);
  }
  deepStrictEqual([node.portsWithout, node.logged], [0, ["refused"]]);
  await stop();
});
