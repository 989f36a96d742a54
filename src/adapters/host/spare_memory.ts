import { type Clock, untilBeat } from "../../base/clock.ts";
import { textOrEmpty } from "./maybe_file.ts";

/**
 * Delay between {@link SpareMemory.releaseSoon} and the release of memory. It is long enough for
 * the agent to finish starting, joining a cluster or changing its role.
 */
const CALM_MS = 10_000;
/**
 * An agent that uses more than this share of a core is busy. It releases no memory, because the
 * pause would delay its requests.
 */
const BUSY_SHARE = 0.1;
/** How often an agent checks whether a burst of work has left unused memory. */
const LOOK_EVERY_MS = 60_000;
/**
 * An agent that is not busy counts as idle if its heap has changed by less than `IDLE_BYTES`
 * between two checks, or if it has used less than `IDLE_CPU_MS` of processor time.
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
 * An idle agent should need at most 60 MiB, and mapped files can take half of that. So above
 * `TIGHT_BYTES` of other memory, a growth of `LITTLE_BYTES` is already worth a release.
 */
const TIGHT_BYTES = 30 * 1024 * 1024;
const LITTLE_BYTES = 4 * 1024 * 1024;
/**
 * An idle agent unmaps its files if they have more than this in its resident memory. Its heartbeats
 * need about 20 MiB of the runtime's code. Rare jobs and V8's compilers add up to 16 MiB, which
 * would otherwise stay mapped for good. Mapping the needed pages again takes a few milliseconds.
 */
const MAX_MAPPED_BYTES = 24 * 1024 * 1024;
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
   * up, because V8 does not know their size. `mappedRss` is the rest of the resident memory.
   */
  usage(): { readonly heapUsed: number; readonly anonymousRss: number; readonly mappedRss: number };
  /** The processor time that the process has used so far. */
  cpuMs?(): number;
  /** Collects all garbage, and then does the same as {@link trim}. */
  release(): void;
  /** Returns free memory to the system and unmaps unchanged files, without a noticeable pause. */
  trim(): void;
}

/**
 * Returns unused memory to the operating system once the agent is idle after a start, a join, a
 * change of role or a burst of requests. Otherwise V8 and the C library would keep that memory
 * until the process ends.
 */
export class SpareMemory {
  readonly #clock: Clock;
  readonly #memory: ProcessMemory;
  #cancel: () => void = () => {};
  #cancelLook: () => void = () => {};
  #usedBytes = 0;
  #cpuMs = 0;
  #isSlow = false;
  /** True if the agent was too busy for the release that {@link releaseSoon} had planned. */
  #isPostponed = false;
  /** `anonymousRss` after the last release. */
  #keptBytes = Infinity;
  #releasedAt = -Infinity;

  constructor(clock: Clock, memory: ProcessMemory = ownMemory) {
    this.#clock = clock;
    this.#memory = memory;
    this.#planLook();
  }

  /**
   * Schedules a release of memory after {@link CALM_MS}, or later if the agent is busy then.
   * Another call restarts the delay.
   */
  releaseSoon(): void {
    this.#cancel();
    // The first half of the delay does not count, because it has the work of starting or joining.
    const halfMs = CALM_MS / 2;
    this.#cancel = this.#clock.after(halfMs, () => {
      const cpuBefore = this.#memory.cpuMs?.() ?? 0;
      this.#cancel = this.#clock.after(halfMs, () => {
        this.#isPostponed = (this.#memory.cpuMs?.() ?? 0) - cpuBefore > halfMs * BUSY_SHARE;
        if (!this.#isPostponed) this.#release();
      });
    });
  }

  close(): void {
    this.#cancel();
    this.#cancelLook();
  }

  #planLook(): void {
    this.#cancelLook = this.#clock.after(untilBeat(this.#clock, LOOK_EVERY_MS), () => {
      const { heapUsed, anonymousRss, mappedRss } = this.#memory.usage();
      const cpuMs = this.#memory.cpuMs?.() ?? NaN;
      const isBusy = cpuMs - this.#cpuMs > LOOK_EVERY_MS * BUSY_SHARE;
      const isIdle = !isBusy &&
        (Math.abs(heapUsed - this.#usedBytes) < IDLE_BYTES || cpuMs - this.#cpuMs < IDLE_CPU_MS);
      this.#cpuMs = cpuMs;
      this.#usedBytes = heapUsed;
      const isRecent = this.#clock.monotonic() - this.#releasedAt < RECENT_MS;
      const worthBytes = anonymousRss > TIGHT_BYTES ? LITTLE_BYTES : WORTH_BYTES;
      const isWorth = anonymousRss - this.#keptBytes >= (isRecent ? MUCH_BYTES : worthBytes);
      if (this.#isPostponed ? !isBusy : isIdle && isWorth && !this.#isSlow) this.#release();
      else if (isIdle && mappedRss > MAX_MAPPED_BYTES) this.#memory.trim();
      this.#planLook();
    });
  }

  #release(): void {
    const [began, cpuBefore] = [this.#clock.monotonic(), this.#memory.cpuMs?.() ?? 0];
    this.#memory.release();
    this.#isPostponed = false;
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
    const status = textOrEmpty("/proc/self/status");
    return {
      heapUsed,
      anonymousRss: bytesIn(status, "RssAnon") ?? heapTotal + external,
      mappedRss: bytesIn(status, "RssFile") ?? 0,
    };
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
    this.trim();
  },
  trim() {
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

/** Reads a size from the text of `/proc/PID/status`. */
function bytesIn(status: string, field: string): number | undefined {
  const kibibytes = new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(status)?.[1];
  return kibibytes === undefined ? undefined : Number(kibibytes) * 1024;
}

/**
 * For a mapped file, this advice only unmaps the pages from the process (madvise(2)). The pages
 * stay in the page cache while there is room, and are faulted back in on the next access.
 */
const MADV_DONTNEED = 4;

/**
 * Parses `/proc/PID/smaps` and returns the process's read-only file mappings, such as its
 * executable. Mappings with modified pages, in memory or in swap, are left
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
