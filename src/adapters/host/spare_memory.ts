import type { Clock } from "../../base/clock.ts";

const MIB = 1024 * 1024;
export const LOOK_EVERY_MS = 30_000;
/** An agent that uses more than this fraction of a core is busy, and a pause would delay requests. */
const BUSY_FRACTION = 0.05;
/** A longer pause is slow: a leader that is blocked can lose the lead. */
const QUICK_PAUSE_MS = 250;
/** Less growth since the last collection is not worth any work. */
const WORTH_BYTES = 10 * MIB;
/** This much growth is collected even if the agent is busy, or if the machine is slow. */
const MAX_GROWTH_BYTES = 32 * MIB;
/**
 * V8 collects a larger heap by itself, in small steps. A forced collection would block the process
 * for too long: 32 MiB of live objects take about 130 ms.
 */
const MAX_HEAP_BYTES = 64 * MIB;

/** Measures and releases the process's memory; tests replace it. */
export interface ProcessMemory {
  residentBytes(): number;
  /** The processor time that the process has used so far. */
  cpuMs(): number;
  /** Blocks the process. A thorough collection also compacts, and takes four times as long. */
  collect(isThorough: boolean): void;
  /** Returns the free pages of the C library to the system. */
  trim(): void;
}

/**
 * Returns unused memory to the system, and so bounds the agent's growth. V8 and the C library would
 * keep that memory. Returns a function that stops this.
 */
export function releaseSpareMemory(clock: Clock, memory: ProcessMemory = ownMemory): () => void {
  let cpuMs = memory.cpuMs();
  let keptBytes = 0;
  let isSlow = false;
  let wasThorough = false;
  const hasGrownBy = (bytes: number): boolean => memory.residentBytes() - keptBytes >= bytes;
  const collect = (isThorough: boolean): void => {
    const [began, cpuBefore] = [clock.monotonic(), memory.cpuMs()];
    memory.collect(isThorough);
    // Time in which other programs had the processor does not show that this machine is slow.
    isSlow ||= Math.min(clock.monotonic() - began, memory.cpuMs() - cpuBefore) > QUICK_PAUSE_MS;
    wasThorough = isThorough;
    memory.trim();
    keptBytes = memory.residentBytes();
  };
  const look = (): void => {
    const mayPause = !isSlow && memory.cpuMs() - cpuMs < LOOK_EVERY_MS * BUSY_FRACTION;
    if (hasGrownBy(WORTH_BYTES)) memory.trim();
    if (mayPause && (!wasThorough || hasGrownBy(WORTH_BYTES))) collect(true);
    else if (hasGrownBy(MAX_GROWTH_BYTES)) collect(false);
    // V8 also collects by itself, and growth counts from the lowest level.
    keptBytes = Math.min(keptBytes, memory.residentBytes());
    cpuMs = memory.cpuMs();
    cancel = clock.after(LOOK_EVERY_MS, look);
  };
  let cancel = clock.after(LOOK_EVERY_MS, look);
  return () => cancel();
}

/** V8 defines this function only with its flag `--expose-gc`. */
declare const gc: ((options?: { type: "major"; flavor: "last-resort" }) => void) | undefined;

const ownMemory: ProcessMemory = {
  residentBytes: () => Deno.memoryUsage().rss,
  cpuMs() {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  collect(isThorough) {
    if (typeof gc !== "function" || Deno.memoryUsage().heapUsed > MAX_HEAP_BYTES) return;
    // Only a `last-resort` collection also releases V8's own pool of free pages.
    if (isThorough) gc({ type: "major", flavor: "last-resort" });
    else gc();
  },
  trim() {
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
