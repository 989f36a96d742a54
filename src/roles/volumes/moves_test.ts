import assert from "node:assert/strict";
import { controlContext } from "../../../tests/support/control_context.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { FleetError } from "../../base/errors.ts";
import { resultLines } from "../../base/http/result_lines.ts";
import { silentLogger } from "../../base/log.ts";
import { perform } from "../../core/control/perform.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";
import { Transaction } from "../../core/store/transaction.ts";
import type { Node } from "../../model/node.ts";
import { VolumeMoves } from "./moves.ts";
import { VolumeWork } from "./work.ts";
import type { LeaderVolumesOptions } from "./work.ts";

const OFFER = {
  port: 1,
  ticket: "",
  certificate: "",
  bytes: 1,
  holes: false,
  labels: {},
  strangers: [],
};

/** Sets up a leader, its store and two nodes. `node1` holds the volume named "data". */
function world(answer: (nodeId: string, what: string) => Promise<unknown>) {
  const clock = new ManualClock();
  const store = new MemoryStore();
  /** Set `refusal.isOn` to make the managers reject all writes. */
  const refusal = { isOn: false };
  let ids = 0;
  const newId = () => `id${++ids}`;
  const call = ((method, args) =>
    Promise.resolve().then(() => {
      if (refusal.isOn) throw new FleetError("unavailable", "no space left for the log");
      const tx = new Transaction(store, clock.now());
      const result = perform({ ...controlContext(), tx, newId, nowMs: clock.now() }, method, args);
      if (tx.size > 0) store.apply(store.index + 1, tx.changes());
      return result;
    })) as LeaderVolumesOptions["perform"];
  const tx = new Transaction(store, clock.now());
  for (const ID of ["node1", "node2"]) {
    const Description = { Hostname: ID, Volumes: {} };
    tx.create("node", { ID, Spec: {}, Status: { State: "ready" }, Description } as Node);
  }
  tx.create("volume", { ID: "data", Places: [{ NodeID: "node1" }] });
  store.apply(store.index + 1, tx.changes());

  const ask = (nodeId: string, path: string) =>
    Promise.resolve(resultLines(async () => {
      const [what = ""] = path.split("?");
      const result = await answer(nodeId, what);
      if (what === "volume-offer") return OFFER;
      return what === "volume-fetch" ? { Bytes: 1 } : result ?? null;
    }));
  const lead = () => {
    const leading = new AbortController();
    const work = new VolumeWork({ store, clock, logger: silentLogger, ask, perform: call });
    new VolumeMoves(work).start(leading.signal);
    return () => leading.abort();
  };
  const volume = () => store.get("volume", "data");
  const beginMove = (to: string) =>
    call("volume.move" as "volume.moved", { name: "data", to } as never);
  const moveTo = async (to: string) => {
    await beginMove(to);
    for (let turn = 0; turn < 50 && volume()?.Move; turn++) await clock.advance(1_000);
    assert.deepEqual(volume()?.Places.map(({ NodeID }) => NodeID), [to]);
  };
  return { clock, lead, volume, beginMove, moveTo, refusal };
}

Deno.test("a volume that was moved back keeps its data, even if the first move still cleans up", async () => {
  const slowDisk = Promise.withResolvers<void>();
  const removedOn: string[] = [];
  const { clock, lead, moveTo } = world(async (nodeId, what) => {
    if (what === "volume-flush" && nodeId === "node2") await slowDisk.promise;
    if (what === "volume-remove") removedOn.push(nodeId);
  });
  const stop = lead();
  await moveTo("node2");
  await moveTo("node1");
  slowDisk.resolve();
  await clock.advance(1_000);
  assert.deepEqual(removedOn, ["node2"]);
  stop();
});

Deno.test("the pause of a move counts from the stop of the tasks, also after a change of leader", async () => {
  let isInUse = true;
  const { clock, lead, volume, beginMove } = world((_, what) =>
    what === "volume-adopt" && isInUse
      ? Promise.reject(new FleetError("conflict", "a container uses the data"))
      : Promise.resolve()
  );
  const stop = lead();
  await beginMove("node2");
  await clock.advance(20_000);
  assert.equal(volume()?.Move?.Phase, "switch");
  stop();
  const stopNext = lead();
  await clock.advance(20_000);
  isInUse = false;
  await clock.advance(1_000);
  const pauseMs = volume()?.LastMove?.PauseMs ?? 0;
  assert(pauseMs >= 39_000 && pauseMs <= 41_000, `${pauseMs} ms`);
  stopNext();
});

Deno.test("a move goes on after its end could not be stored", async () => {
  let adoptions = 0;
  const { clock, lead, volume, beginMove, refusal } = world((_, what) => {
    if (what === "volume-adopt" && ++adoptions === 1) refusal.isOn = true;
    return Promise.resolve();
  });
  const stop = lead();
  await beginMove("node2");
  await clock.advance(20_000);
  assert.equal(volume()?.Move?.Phase, "switch");
  refusal.isOn = false;
  await clock.advance(20_000);
  assert.deepEqual(volume()?.Places.map(({ NodeID }) => NodeID), ["node2"]);
  stop();
});
