/** Size of a buffer in bytes, enough for the longest UDP datagram. */
const BUFFER = 65_536;
/** Number of buffers per allocation. */
const SLAB = 64;

/**
 * A pool of receive buffers for datagrams. To save memory, many buffers share one large allocation,
 * whose pages use physical memory only once they are written to. A typical datagram touches only
 * one or two pages. A separately allocated buffer would use its full 64 KiB, because zeroing it
 * touches every page.
 */
export class ReceiveBuffers {
  readonly #free: Uint8Array<ArrayBuffer>[] = [];

  take(): Uint8Array<ArrayBuffer> {
    if (this.#free.length === 0) {
      const slab = new ArrayBuffer(SLAB * BUFFER);
      for (let i = SLAB - 1; i >= 0; i--) {
        this.#free.push(new Uint8Array(slab, i * BUFFER, BUFFER));
      }
    }
    return this.#free.pop()!;
  }

  give(buffer: Uint8Array<ArrayBuffer>): void {
    this.#free.push(buffer);
  }
}
