import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { node, storeWith } from "@/tests/support/problem_state.ts";
import { Faults } from "@/src/base/faults.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { Failovers } from "./failovers.ts";
import { VolumeWork } from "../../jobs/volume_work.leader.ts";
import { FORMAT, OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { timeText } from "@/src/model/meta.ts";

const job = [
  { ID: "f", Kind: "failover", StartedAt: timeText(0), NodeID: "1", Names: ["db"] },
];

Deno.test("a copy that cannot be put in place is a fault, unless its node is down", async () => {
  const faultsIf = async (state: string) => {
    const clock = new ManualClock();
    const logger = { ...silentLogger, faults: new Faults(clock) };
    const volume = [{ ID: "db", Places: [{ NodeID: "1", Adopting: true }] }];
    const store = storeWith({
      node: [node("1", state, { Description: { Levels: OWN_LEVELS } })],
      volume,
      job,
    });
    const fail = () => Promise.reject(new Error("read-only disk"));
    const work = new VolumeWork({ store, clock, logger, ask: fail, perform: fail });
    new Failovers(work, { random: new SeededRandom(1), onHeartbeat() {} }).start(
      new AbortController().signal,
    );
    await clock.advance(150_000);
    return logger.faults.listed();
  };
  assert.deepEqual(await faultsIf("ready"), { "take-over-stuck": "read-only disk" });
  assert.deepEqual(await faultsIf("down"), {});
});

Deno.test("a failover to a node of another version waits for its upgrade", async () => {
  const clock = new ManualClock();
  const volume = [{ ID: "db", Places: [{ NodeID: "1", Adopting: true }] }];
  const old = node("1", "ready", { Description: { Levels: levelsFor(FORMAT - 1) } });
  const store = storeWith({ node: [old], volume, job });
  const steps: string[] = [];
  const ask = (_: string, path: string) => {
    steps.push(path);
    return Promise.resolve(resultLines(() => Promise.resolve(null)));
  };
  const perform = (method: string) => Promise.resolve(steps.push(method) as never);
  const work = new VolumeWork({ store, clock, logger: silentLogger, ask, perform });
  new Failovers(work, { random: new SeededRandom(1), onHeartbeat() {} }).start(
    new AbortController().signal,
  );
  await clock.advance(150_000);
  assert.deepEqual([...new Set(steps)], ["volume.take-over-stuck"]);
});
