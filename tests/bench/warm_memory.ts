const MIB = 2 ** 20;
/** This much is released ahead of the process's need. */
const LEAD_BYTES = 256 * MIB;
const LOOK_MS = 100;

/**
 * Keeps memory ready for a process that will grow. A virtual machine gives unused memory back to
 * its host within seconds, and the first write to such memory takes about three times as long. A
 * small process fits into what was freed just before, so only a large one would pay this price.
 */
export class WarmMemory {
  readonly #reserve: ArrayBuffer;

  /** Writes to `mib` of memory, or to half of the available memory if that is less. */
  constructor(mib: number) {
    const bytes = Math.floor(Math.min(mib * MIB, Deno.systemMemoryInfo().available / 2));
    this.#reserve = new ArrayBuffer(bytes, { maxByteLength: bytes });
    new Uint8Array(this.#reserve).fill(1);
  }

  /** Releases the memory as fast as `child` grows, and the rest when it ends. */
  async handTo(child: Deno.ChildProcess): Promise<void> {
    const reserve = this.#reserve;
    const timer = setInterval(() => {
      const left = Math.max(0, reserve.maxByteLength - LEAD_BYTES - rssBytes(child.pid));
      if (left < reserve.byteLength) reserve.resize(left);
    }, LOOK_MS);
    await child.status;
    clearInterval(timer);
    reserve.resize(0);
  }
}

/** Returns 0 for a process that has ended. */
function rssBytes(pid: number): number {
  try {
    const status = Deno.readTextFileSync(`/proc/${pid}/status`);
    return Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1] ?? 0) * 1024;
  } catch {
    return 0;
  }
}
