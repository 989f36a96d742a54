import type { Clock } from "../../base/clock.ts";

export const LOOK_EVERY_MS = 30_000;
/** An agent that uses more than this share of a core is busy, and a pause would delay requests. */
const BUSY_SHARE = 0.05;
/** A release blocks the process, so it waits until the memory has grown by this much. */
const WORTH_BYTES = 16 * 1024 * 1024;
/**
 * V8 collects a larger heap by itself, in small steps. A forced collection would block the process
 * for too long: 32 MiB of live objects take about 130 ms.
 */
const MAX_HEAP_BYTES = 64 * 1024 * 1024;
/** After a release that took longer, there is no other: a leader that is blocked loses the lead. */
const MAX_PAUSE_MS = 250;

/** Measures and releases the process's memory; tests replace it. */
export interface ProcessMemory {
  residentBytes(): number;
  /** The processor time that the process has used so far. */
  cpuMs(): number;
  release(): void;
}

/**
 * Returns unused memory to the system whenever the agent is idle after its start or other work. V8
 * and the C library would keep that memory. Returns a function that stops this.
 */
export function releaseSpareMemory(clock: Clock, memory: ProcessMemory = ownMemory): () => void {
  let cpuMs = memory.cpuMs();
  let keptBytes = 0;
  const look = (): void => {
    const [began, cpuBefore] = [clock.monotonic(), memory.cpuMs()];
    const isIdle = cpuBefore - cpuMs < LOOK_EVERY_MS * BUSY_SHARE;
    if (isIdle && memory.residentBytes() - keptBytes >= WORTH_BYTES) {
      memory.release();
      keptBytes = memory.residentBytes();
    }
    cpuMs = memory.cpuMs();
    // Time in which other programs had the processor does not show that this machine is slow.
    const pauseMs = Math.min(clock.monotonic() - began, cpuMs - cpuBefore);
    if (pauseMs <= MAX_PAUSE_MS) cancel = clock.after(LOOK_EVERY_MS, look);
  };
  let cancel = clock.after(LOOK_EVERY_MS, look);
  return () => cancel();
}

/** V8 defines this function only with its flag `--expose-gc`. */
declare const gc: ((options: { type: "major"; flavor: "last-resort" }) => void) | undefined;

const ownMemory: ProcessMemory = {
  residentBytes: () => Deno.memoryUsage().rss,
  cpuMs() {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  release() {
    if (typeof gc === "function" && Deno.memoryUsage().heapUsed <= MAX_HEAP_BYTES) {
      // Only a `last-resort` collection also releases V8's own pool of free pages.
      gc({ type: "major", flavor: "last-resort" });
    }
    try {
      const libc = Deno.dlopen("libc.so.6", {
        malloc_trim: { parameters: ["usize"], result: "i32" },
      });
      libc.symbols.malloc_trim(0n);
      libc.close();
    } catch {
      // Only glibc has `malloc_trim`.
    }
  },
};
