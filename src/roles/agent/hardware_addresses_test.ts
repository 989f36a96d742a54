import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import type { DesiredNetwork } from "../../core/network/desired_network.ts";
import { HardwareAddresses } from "./hardware_addresses.ts";
import { Faults } from "../../base/faults.ts";

const networks = (...names: string[]) => names.map((name) => ({ name })) as DesiredNetwork[];

function setUp() {
  const clock = new ManualClock();
  const faults = new Faults(clock);
  const mended: string[][] = [];
  const said: unknown[] = [];
  const state = { problems: new Map<string, string>(), isAway: false };
  let changed = () => {};
  const hardware = new HardwareAddresses({
    clock,
    logger: { ...silentLogger, faults, log: (_, __, facts) => void said.push(facts?.["error"]) },
    host: {
      mend: async (of, _, only) => {
        mended.push([...only ?? of.map(({ name }) => name)]);
        if (state.isAway) throw new Error("no engine");
        return state.problems;
      },
      watch: async (tell) => void (changed = tell),
    },
  });
  const abort = new AbortController();
  const running = hardware.run(abort.signal);
  return { clock, faults, mended, said, state, hardware, abort, running, change: () => changed() };
}

Deno.test("hardware addresses: changes, audits and new networks cause a check, one at a time", async () => {
  const { clock, mended, hardware, change, abort, running } = setUp();
  change();
  await clock.advance(1_000);
  deepStrictEqual(mended, [], "nothing is looked at before there are networks");
  hardware.update(networks("back"), false);
  await clock.advance(1_000);
  hardware.update(networks("back"), false);
  await clock.advance(1_000);
  deepStrictEqual(mended, [["back"]]);
  hardware.update(networks("back"), true);
  await clock.settle();
  for (let i = 0; i < 5; i++) change();
  await clock.settle();
  deepStrictEqual(mended.length, 2);
  await clock.advance(100);
  deepStrictEqual(mended.length, 3);
  abort.abort();
  await running;
});

Deno.test("hardware addresses: a new network is checked alone, and the others keep their problems", async () => {
  const { clock, mended, state, hardware, abort, running } = setUp();
  state.problems = new Map([["back", "a problem"]]);
  hardware.update(networks("back"), true);
  await clock.advance(1_000);
  state.problems = new Map();
  hardware.update(networks("back", "new"), false);
  await clock.advance(1_000);
  deepStrictEqual(mended, [["back"], ["new"]]);
  deepStrictEqual([...hardware.problems.keys()], ["back"]);
  abort.abort();
  await running;
});

Deno.test("hardware addresses: a problem is reported until it is solved, but logged once", async () => {
  const { clock, said, state, hardware, abort, running } = setUp();
  state.problems = new Map([["back", "other nodes cannot reach container mine"]]);
  for (let i = 0; i < 3; i++) {
    hardware.update(networks("back"), true);
    await clock.advance(1_000);
  }
  deepStrictEqual([...hardware.problems], [["back", "other nodes cannot reach container mine"]]);
  deepStrictEqual(said, ["other nodes cannot reach container mine"]);
  state.isAway = true;
  hardware.update(networks("back"), true);
  await clock.advance(1_000);
  deepStrictEqual(said.slice(1), ["no engine"]);
  state.isAway = false;
  state.problems = new Map();
  // The network has been removed.
  hardware.update([], false);
  await clock.advance(1_000);
  deepStrictEqual(hardware.problems.size, 0);
  abort.abort();
  await running;
});

Deno.test("hardware addresses: a check that keeps failing is listed", async () => {
  const { clock, faults, state, hardware, abort, running } = setUp();
  state.isAway = true;
  for (let i = 0; i < 3; i++) {
    hardware.update(networks("back"), true);
    await clock.advance(60_000);
  }
  deepStrictEqual(faults.listed(), { "container-unchecked": "no engine" });
  abort.abort();
  await running;
});
