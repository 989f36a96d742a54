import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { stepClock } from "@/src/core/control/clock_steps.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import type { CopyStates } from "../../jobs/data_calls.model.ts";
import { correctCopies, recordCopy } from "../core/copy_records.ts";
import { ChangedDataSender } from "./unchanged_data.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

/** The data `db` on n1 never changes, and n2 has its copy. */
class IdleData {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore(FEATURES);
  /** What n2 says of its copy. */
  held: Omit<CopyStates["Copies"][number], "Name"> = {};
  /** For each real copy, whether the store had a record of a copy meanwhile. */
  readonly realCopies: boolean[] = [];
  readonly #sender: ChangedDataSender;

  constructor() {
    this.#write((tx) => {
      for (const ID of ["n1", "n2"]) {
        const Description = { Hostname: ID, Levels: OWN_LEVELS };
        tx.create("node", { ID, Spec: {}, Status: { State: "ready" }, Description } as Node);
      }
      tx.create("cluster", { ID: "cluster", Spec: {} } as Cluster);
      tx.create("volume", { ID: "db", Places: [{ NodeID: "n1" }] });
    });
    const answer = (path: string) =>
      path.startsWith("copy-state")
        ? { Copies: [{ Name: "db", ...this.held }], Lost: [] }
        : { fingerprint: "same" };
    const ask = (_: string, path: string) =>
      Promise.resolve(resultLines(() => Promise.resolve(answer(path))));
    const perform = (_: string, args: never) =>
      this.#write((tx) => correctCopies({ tx } as never, args));
    const pass = ({ at }: { at?: string }) => {
      if (at) {
        this.held = { At: at };
        this.realCopies.push(!!this.store.get("volume", "db")!.Copies?.length);
      }
      return Promise.resolve({ sizes: [1], pauseMs: 0, afterMs: 0, workMs: 0, lost: [] });
    };
    const options = { store: this.store, clock: this.clock, ask, perform };
    this.#sender = new ChangedDataSender({ options, pass } as never);
  }

  #write(change: (tx: Transaction) => unknown): void {
    const tx = new Transaction(this.store, this.clock.now());
    change(tx);
    this.store.apply(this.store.index + 1, tx.changes());
  }

  stepClock(stepMs: number): void {
    this.#write((tx) => stepClock(tx, stepMs));
  }

  async copy(times: number): Promise<void> {
    for (let i = 0; i < times; i++) {
      await this.clock.advance(60_000);
      const due = { names: ["db"], from: "n1", to: "n2" };
      const { At } = await this.#sender.send(due as never, new AbortController().signal);
      const copy = { NodeID: "n2", From: "n1", At, Bytes: 1 };
      this.#write((tx) =>
        recordCopy({ tx, nowMs: this.clock.now() } as never, { name: "db", copy })
      );
    }
  }
}

Deno.test("idle data is copied again once its copy is changed, or gone and so unrecorded", async () => {
  const data = new IdleData();
  await data.copy(3);
  assert.deepEqual(data.realCopies, [false]);
  data.held = { ...data.held, IsChanged: true };
  await data.copy(3);
  assert.deepEqual(data.realCopies, [false, true]);
  data.held = {};
  await data.copy(3);
  assert.deepEqual(data.realCopies, [false, true, false]);
  data.held = { At: "2020-01-01T00:00:00.000Z" };
  await data.copy(3);
  assert.equal(data.realCopies.length, 4);
});

Deno.test("a step of the clock costs idle data no copy", async () => {
  const data = new IdleData();
  await data.copy(2);
  data.stepClock(-3_600_000);
  await data.copy(2);
  assert.equal(data.realCopies.length, 1);
});
