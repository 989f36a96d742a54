/** Copies bytes between rsync and the connection to another node, reading and writing at once. */
import { type Duplex, writeAll } from "@/src/base/duplex.ts";

const BUFFER_BYTES = 256 * 1024;

/**
 * Copies bytes from `from` to `write`, and keeps reading while a write is in progress. TLS delivers
 * at most 16 KiB per read, so the bytes that arrive during one write are batched into the next
 * write.
 */
export async function relay(
  from: { read(buffer: Uint8Array): Promise<number | null> },
  write: (bytes: Uint8Array) => Promise<void>,
): Promise<void> {
  // A ring buffer between two loops: one reads into it, and the other writes from it. `subarray`
  // stops at the buffer's end, so a range that wraps around takes two rounds of its loop.
  const ring = new Uint8Array(BUFFER_BYTES);
  /** Total bytes read and written so far. */
  let read = 0;
  let written = 0;
  let hasEnded = false;
  /** Resolves when either side has advanced, so that the other side can go on. */
  let change = Promise.withResolvers<void>();
  const notify = () => {
    change.resolve();
    change = Promise.withResolvers();
  };
  const writing = (async () => {
    while (!hasEnded || written < read) {
      const start = written % ring.length;
      const waitingBytes = read - written;
      const piece = ring.subarray(start, start + waitingBytes);
      if (piece.length === 0) await change.promise;
      else {
        await write(piece);
        written += piece.length;
        notify();
      }
    }
  })();
  // A failed write is thrown where `writing` is awaited. Until then it must not count as unhandled.
  writing.catch(() => {});
  try {
    for (;;) {
      const start = read % ring.length;
      const freeBytes = ring.length - (read - written);
      const room = ring.subarray(start, start + freeBytes);
      if (room.length === 0) await Promise.race([change.promise, writing]);
      else {
        const count = await from.read(room);
        if (count === null) break;
        read += count;
        notify();
      }
    }
  } finally {
    hasEnded = true;
    notify();
  }
  await writing;
}

/**
 * Copies a program's output to a connection, then closes the connection for writing. Alternates
 * between two buffers, because allocating one per chunk would take longer than encrypting the
 * chunk.
 */
export async function relayStream(from: ReadableStream<Uint8Array>, to: Duplex): Promise<void> {
  const reader = from.getReader({ mode: "byob" });
  let buffer = new Uint8Array(BUFFER_BYTES);
  let spare = new Uint8Array(BUFFER_BYTES);
  let writing = Promise.resolve();
  try {
    for (;;) {
      const { value, done } = await reader.read(buffer);
      await writing;
      if (done) break;
      writing = writeAll(to, value);
      writing.catch(() => {});
      // `read` detaches `buffer` and transfers its memory to `value`. Reuse that memory for a later
      // read.
      buffer = spare;
      spare = new Uint8Array(value.buffer);
    }
  } catch (error) {
    // Cancel the reader, or the program would block on a full output pipe.
    await reader.cancel().catch(() => {});
    throw error;
  }
  await to.closeWrite();
}
