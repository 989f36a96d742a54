import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import { formatUnlockKey } from "../../core/pki/unlock_key.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";
import type { Change } from "../../model/view.ts";
import { followUnlockKey } from "./autolock.ts";
import { FEATURES } from "../../wiring/features.ts";

/** A manager that has just started. Its log has four entries, and only the first is applied. */
function started() {
  const store = new MemoryStore(FEATURES);
  const clock = new ManualClock();
  const log = { last: 4, lastIndex: () => log.last };
  const sealedWith: (number | undefined)[] = [];
  const setKey = (byte?: number) => {
    const UnlockKey = byte && formatUnlockKey(new Uint8Array(32).fill(byte));
    const op = store.index === 0 ? "create" : "update";
    const object = { ID: "c", Spec: { Name: "default" }, UnlockKey };
    store.apply(store.index + 1, [{ op, table: "cluster", object } as Change]);
  };
  setKey();
  const lock = { setUnlockKey: (key?: Uint8Array) => sealedWith.push(key?.[0]) > 0 };
  followUnlockKey({ store }, lock as never, () => Promise.resolve(), {
    clock,
    log,
    logger: silentLogger,
    isRunning: () => true,
  });
  return { store, clock, log, sealedWith, setKey };
}

Deno.test("a manager that replays its log neither unseals its keys nor uses an earlier unlock key", async () => {
  const { store, clock, sealedWith, setKey } = started();
  setKey(1);
  setKey(2);
  await clock.advance(5_000);
  assert.deepEqual(sealedWith, []);
  store.advance(4);
  await clock.advance(1_000);
  assert.deepEqual([sealedWith, clock.timers], [[2], 0]);
  setKey(3);
  assert.deepEqual(sealedWith, [2, 3]);
});

Deno.test("a manager does not wait for entries that a new leader has cut from its log", () => {
  const { log, sealedWith, setKey } = started();
  log.last = 2;
  setKey(1);
  assert.deepEqual(sealedWith, [1]);
});
