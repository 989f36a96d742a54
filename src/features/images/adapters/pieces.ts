/** Hands on bytes in pieces that share one buffer. */

/** Size in bytes of each read from a file. */
export const READ_BYTES = 1024 * 1024;

/**
 * Joins small pieces into pieces of `size` bytes; the last one can be smaller. All yielded pieces
 * share one buffer, so each is only valid until the next one is requested. If `pieces` fails, the
 * bytes that have arrived are yielded before the error is thrown.
 */
export async function* largePieces(
  pieces: AsyncIterable<Uint8Array>,
  size: number,
): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(size);
  let length = 0;
  try {
    for await (const piece of pieces) {
      for (let at = 0; at < piece.length;) {
        const part = piece.subarray(at, at + size - length);
        buffer.set(part, length);
        at += part.length;
        length += part.length;
        if (length < size) continue;
        length = 0;
        yield buffer;
      }
    }
  } finally {
    if (length > 0) yield buffer.subarray(0, length);
  }
}

/**
 * Yields at most `length` bytes from a file's current position. The pieces share one buffer, so
 * each is only valid until the next one is requested.
 */
export async function* readPieces(
  file: Deno.FsFile,
  length = Infinity,
): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(Math.min(READ_BYTES, (await file.stat()).size));
  for (let left = length; left > 0 && buffer.length > 0;) {
    const count = await file.read(buffer.subarray(0, left));
    if (count === null) return;
    left -= count;
    yield buffer.subarray(0, count);
  }
}
