import { type Clock, untilBeat } from "../../base/clock.ts";

/**
 * Delay between {@link SpareMemory.releaseSoon} and the release of memory. It is long enough for
 * the agent to finish starting, joining a cluster or changing its role.
 */
const CALM_MS = 10_000;
/** How often an agent checks whether a burst of work has left unused memory. */
const LOOK_EVERY_MS = 60_000;
/**
 * An agent counts as idle if its heap has changed by less than `IDLE_BYTES` between two checks, or
 * if it has used less than `IDLE_CPU_MS` of processor time.
 */
const IDLE_BYTES = 4 * 1024 * 1024;
const IDLE_CPU_MS = LOOK_EVERY_MS / 100;
/**
 * An idle agent releases memory if its memory usage has grown by `WORTH_BYTES` since the last
 * release. A release takes about 150 ms and should not happen often. So for `RECENT_MS` after a
 * release, the threshold is raised to `MUCH_BYTES`.
 */
const WORTH_BYTES = 8 * 1024 * 1024;
const MUCH_BYTES = 24 * 1024 * 1024;
const RECENT_MS = 5 * 60_000;
/**
 * Garbage collection is forced only for heaps up to this size. Below this size, V8 lets garbage
 * pile up (see `scripts/bundle.ts`). V8 collects a larger heap by itself, in small steps. A forced
 * collection of such a heap would block the process: 32 MiB of live objects already take about
 * 130 ms.
 */
const MAX_HEAP_BYTES = 64 * 1024 * 1024;
/**
 * The longest time for which a release of memory may block the process. If a leader is blocked for
 * a second, the other managers elect a new leader. On a machine where a release exceeds this limit,
 * memory is released only after a start, a join or a change of role.
 */
const MAX_PAUSE_MS = 250;

/** Measures and releases the process's memory; tests replace it. */
export interface ProcessMemory {
  /**
   * Returns the memory usage in bytes. `heapUsed` is the size of all objects, including garbage.
   * `anonymousRss` is the process's resident memory without mapped files. That figure includes the
   * runtime's buffers, such as those that hold the output of child processes. These buffers pile
   * up, because V8 does not know their size.
   */
  usage(): { readonly heapUsed: number; readonly anonymousRss: number };
  /** The processor time that the process has used so far. */
  cpuMs?(): number;
  release(): void;
}

/**
 * Returns unused memory to the operating system once the agent is idle after a start, a join, a
 * change of role or a burst of requests. Otherwise V8 and the C library would keep that memory
 * until the process ends. After the first start of a new build, up to 60 MiB can be returned.
 */
export class SpareMemory {
  readonly #clock: Clock;
  readonly #memory: ProcessMemory;
  #cancel: () => void = () => {};
  #cancelLook: () => void = () => {};
  #usedBytes = 0;
  #cpuMs = 0;
  #isSlow = false;
  /** `anonymousRss` after the last release. */
  #keptBytes = Infinity;
  #releasedAt = -Infinity;

  constructor(clock: Clock, memory: ProcessMemory = ownMemory) {
    this.#clock = clock;
    this.#memory = memory;
    this.#planLook();
  }

  /** Schedules a release of memory after {@link CALM_MS}. Another call restarts the delay. */
  releaseSoon(): void {
    this.#cancel();
    this.#cancel = this.#clock.after(CALM_MS, () => this.#release());
  }

  close(): void {
    this.#cancel();
    this.#cancelLook();
  }

  #planLook(): void {
    this.#cancelLook = this.#clock.after(untilBeat(this.#clock, LOOK_EVERY_MS), () => {
      const { heapUsed, anonymousRss } = this.#memory.usage();
      const cpuMs = this.#memory.cpuMs?.() ?? NaN;
      const isIdle = Math.abs(heapUsed - this.#usedBytes) < IDLE_BYTES ||
        cpuMs - this.#cpuMs < IDLE_CPU_MS;
      this.#cpuMs = cpuMs;
      this.#usedBytes = heapUsed;
      const isRecent = this.#clock.monotonic() - this.#releasedAt < RECENT_MS;
      const isWorth = anonymousRss - this.#keptBytes >= (isRecent ? MUCH_BYTES : WORTH_BYTES);
      if (isIdle && isWorth && !this.#isSlow) this.#release();
      this.#planLook();
    });
  }

  #release(): void {
    const [began, cpuBefore] = [this.#clock.monotonic(), this.#memory.cpuMs?.() ?? 0];
    this.#memory.release();
    this.#releasedAt = this.#clock.monotonic();
    // Time in which other programs had the processor does not show that this machine is slow.
    const cpuMs = (this.#memory.cpuMs?.() ?? Infinity) - cpuBefore;
    this.#isSlow = Math.min(this.#releasedAt - began, cpuMs) > MAX_PAUSE_MS;
    const { heapUsed, anonymousRss } = this.#memory.usage();
    this.#usedBytes = heapUsed;
    this.#keptBytes = anonymousRss;
  }
}

/** V8 defines this function only with its flag `--expose-gc`. */
declare const gc: ((options: { type: "major"; flavor: "last-resort" }) => void) | undefined;

const ownMemory: ProcessMemory = {
  usage: () => {
    const { heapUsed, heapTotal, external } = Deno.memoryUsage();
    return { heapUsed, anonymousRss: anonymousBytes() ?? heapTotal + external };
  },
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
        madvise: { parameters: ["pointer", "usize", "i32"], result: "i32" },
      });
      libc.symbols.malloc_trim(0n);
      for (const { start, bytes } of untouchedFiles(Deno.readTextFileSync("/proc/self/smaps"))) {
        libc.symbols.madvise(Deno.UnsafePointer.create(start), bytes, MADV_DONTNEED);
      }
      libc.close();
    } catch {
      // Only glibc has `malloc_trim`.
    }
  },
};

/** Undefined on systems without `/proc`. */
function anonymousBytes(): number | undefined {
  try {
    const kibibytes = /^RssAnon:\s+(\d+)/m.exec(Deno.readTextFileSync("/proc/self/status"))?.[1];
    return kibibytes === undefined ? undefined : Number(kibibytes) * 1024;
  } catch {
    return undefined;
  }
}

/**
 * For a mapped file, this advice only unmaps the pages from the process (madvise(2)). The pages
 * stay in the page cache while there is room, and are faulted back in on the next access.
 */
const MADV_DONTNEED = 4;

/**
 * Parses `/proc/PID/smaps` and returns the process's read-only file mappings, such as its
 * executable and Deno's code cache. Mappings with modified pages, in memory or in swap, are left
 * out, because releasing them would lose the changes.
 */
export function untouchedFiles(smaps: string): { start: bigint; bytes: bigint }[] {
  return smaps.split(/^(?=[0-9a-f]+-[0-9a-f]+ )/m).flatMap((part) => {
    const [, from, to] = /^([0-9a-f]+)-([0-9a-f]+) r-[-x][ps] .* \//.exec(part) ?? [];
    if (!from || !/^Anonymous: +0 kB$/m.test(part) || !/^Swap: +0 kB$/m.test(part)) return [];
    const start = BigInt(`0x${from}`);
    return [{ start, bytes: BigInt(`0x${to}`) - start }];
  });
}
