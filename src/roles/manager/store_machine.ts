import { decodeChanges, decodeSnapshot, encodeSnapshot } from "../../core/store/codec.ts";
import type { MemoryStore } from "../../core/store/memory_store.ts";
import type { StateMachine } from "./raft_ports.ts";
import type { Snapshot } from "../../core/raft/types.ts";

export class StoreMachine implements StateMachine {
  readonly #store: MemoryStore;
  readonly #pause: () => Promise<void>;

  /** `pause` is awaited between the parts of a snapshot and lets other work run. */
  constructor(store: MemoryStore, pause: () => Promise<void>) {
    this.#store = store;
    this.#pause = pause;
  }

  apply(index: number, data: Uint8Array): void {
    if (data.length === 0) return this.#store.advance(index);
    const changes = decodeChanges(data, this.#store.features);
    // Nobody else has these objects yet. With the right version, the store need not copy them.
    for (const change of changes) {
      if (change.op !== "remove") (change.object.Version as { Index: number }).Index = index;
    }
    this.#store.apply(index, changes);
  }

  restore(snapshot: Snapshot): void {
    const { tables } = decodeSnapshot(snapshot.data, this.#store.features);
    this.#store.restore(snapshot.meta.index, tables);
  }

  async snapshot(): Promise<{ index: number; data: Uint8Array }> {
    const captured = this.#store.capture();
    const data = await encodeSnapshot(captured, this.#store.features, this.#pause);
    return { index: captured.index, data };
  }
}
