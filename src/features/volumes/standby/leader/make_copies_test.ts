import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { VolumeCopies } from "./make_copies.ts";
import { VolumeWork } from "../../jobs/volume_work.leader.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { timeText } from "@/src/model/meta.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

function storeWithPlan(): MemoryStore {
  const store = new MemoryStore(FEATURES);
  const tx = new Transaction(store, 0);
  for (const ID of ["node1", "node2"]) {
    const Description = { Hostname: ID, Levels: OWN_LEVELS, Volumes: {} };
    tx.create("node", { ID, Spec: {}, Status: { State: "ready" }, Description } as Node);
  }
  const CopyPlan = { Count: 2, EveryMs: 300_000, TakeOverMs: 0 };
  tx.create("volume", { ID: "db_data", Places: [{ NodeID: "node1" }], CopyPlan });
  store.apply(store.index + 1, tx.changes());
  return store;
}

/** The seconds between the attempts of a copy that always fails with `error`. */
async function pausesAfter(error: FleetError): Promise<number[]> {
  const [clock, store] = [new ManualClock(), storeWithPlan()];
  const beganMs = clock.monotonic();
  const attempts: number[] = [];
  const ask = (_node: string, path: string) => {
    if (path.startsWith("data-offer")) attempts.push(clock.monotonic() - beganMs);
    return Promise.reject(error);
  };
  const perform = () => Promise.resolve(null as never);
  const { signal } = new AbortController();
  const work = new VolumeWork({ store, clock, logger: silentLogger, ask, perform });
  new VolumeCopies(work).start(signal);
  for (let second = 0; second < 900; second++) await clock.advance(1_000);
  return attempts.slice(1).map((at, i) => Math.round((at - attempts[i]!) / 1_000));
}

Deno.test("a failed copy is tried again soon, and then ever more rarely", async () => {
  const pauses = await pausesAfter(new FleetError("unavailable", "the node is busy"));
  assert.deepEqual(pauses.slice(0, 3), [10, 20, 40]);
  assert.ok(pauses.every((pause) => pause <= 305), pauses.join());
});

Deno.test("a copy that has frozen containers for too long is not tried again soon", async () => {
  const facts = { isFrozenTooLong: true };
  const pauses = await pausesAfter(new FleetError("timeout", "too long", { facts }));
  assert.deepEqual(pauses, [600]);
});

/** Begins a copy to node2, and stores a move while the source still computes its fingerprint. */
async function copyBesideMove(To: string) {
  const clock = new ManualClock();
  const store = storeWithPlan();
  const fingerprinted = Promise.withResolvers<void>();
  const seen = { offers: 0, records: 0 };
  const ask = async (_node: string, path: string, signal: AbortSignal) => {
    await fingerprinted.promise;
    signal.throwIfAborted();
    if (path.startsWith("data-offer")) seen.offers++;
    throw new FleetError("unavailable", "the node is busy");
  };
  const perform = () => Promise.resolve(void seen.records++ as never);
  const work = new VolumeWork({ store, clock, logger: silentLogger, ask, perform });
  new VolumeCopies(work).start(new AbortController().signal);
  await clock.advance(5_000);

  const tx = new Transaction(store, clock.now());
  const StartedAt = timeText(clock.now());
  const Reserved = { ID: "job", Kind: "move", StartedAt, NodeID: "node1", To } as const;
  tx.update("volume", { ...store.get("volume", "db_data")!, Reserved });
  store.apply(store.index + 1, tx.changes());
  fingerprinted.resolve();
  await clock.advance(1_000);
  return seen;
}

Deno.test("a copy gives way to a move to the same node, and that is no failure", async () => {
  assert.deepEqual(await copyBesideMove("node2"), { offers: 0, records: 0 });
  assert.deepEqual(await copyBesideMove("node3"), { offers: 1, records: 1 });
});

Deno.test("a node learns whether its copy of another replica's data can be replaced", async () => {
  const spare = async (State: "ready" | "down", From = "node1") => {
    const clock = new ManualClock();
    const store = new MemoryStore(FEATURES);
    const tx = new Transaction(store, clock.now());
    const ids = ["node1", "node2", "node3"];
    for (const ID of ids) {
      tx.create(
        "node",
        {
          ID,
          Spec: {},
          Status: { State },
          Description: { Hostname: ID, Levels: OWN_LEVELS },
        } as Node,
      );
    }
    const Places = ids.map((NodeID) => ({ NodeID }));
    const Copies = [{ NodeID: "node3", From, At: "2026-01-01T00:00:00Z", Bytes: 1 }];
    tx.create("volume", { ID: "data", Places, Copies });
    store.apply(store.index + 1, tx.changes());
    const paths: string[] = [];
    const offer = { port: 1, ticket: "", certificate: "", sizes: [1] };
    const ask = (_node: string, path: string) => {
      paths.push(path);
      const result = {
        ...offer,
        Labels: [],
        strangers: [],
        Bytes: 1,
        PauseMs: 0,
        Patch: { Sizes: [], AfterMs: 0, WorkMs: 0 },
      };
      return Promise.resolve(resultLines(() => Promise.resolve(result)));
    };
    const perform = () => Promise.resolve(null as never);
    const work = new VolumeWork({ store, clock, logger: silentLogger, ask, perform });
    const pass = { names: ["data"], from: "node2", to: "node3", store: "copies" } as const;
    await work.pass({ ...pass, quiet: "use" }, new AbortController().signal);
    return JSON.parse(new URLSearchParams(paths[1]!.split("?")[1]).get("parts")!)[0].isSpare;
  };
  assert.deepEqual([await spare("ready"), await spare("down")], [true, false]);
  assert.equal(
    await spare("ready", "node3"),
    false,
    "after a reset, no node has the copy's data",
  );
});
