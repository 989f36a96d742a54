import type { ControlContext } from "@/src/core/control/context.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { FEATURES } from "@/src/wiring/features.ts";

/** The fixed time that control methods see as "now" in tests. */
export const CONTROL_NOW = Date.UTC(2026, 0, 1);

/**
 * A context for control methods, with a transaction on an empty store. New ids are `id1`, `id2` …,
 * and random bytes are always 0.
 */
export function controlContext(): ControlContext {
  let ids = 0;
  return {
    tx: new Transaction(new MemoryStore(FEATURES), CONTROL_NOW),
    nowMs: CONTROL_NOW,
    newId: () => `id${++ids}`,
    randomBytes: (n) => new Uint8Array(n),
    managers: [],
    roots: undefined as never,
  };
}
