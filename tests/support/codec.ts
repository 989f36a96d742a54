/** The store's encoding, with the tables of all features. */
import * as codec from "@/src/core/store/codec.ts";
import type { MemoryStore } from "@/src/core/store/memory_store.ts";
import type { Change } from "@/src/model/view.ts";
import { FEATURES } from "@/src/wiring/features.ts";

export const encodeChanges = (changes: readonly Change[]) => codec.encodeChanges(changes, FEATURES);
export const decodeChanges = (bytes: Uint8Array) => codec.decodeChanges(bytes, FEATURES);
export const decodeSnapshot = (bytes: Uint8Array) => codec.decodeSnapshot(bytes, FEATURES);
export const encodeSnapshot = (captured: ReturnType<MemoryStore["capture"]>) =>
  codec.encodeSnapshot(captured, FEATURES);
