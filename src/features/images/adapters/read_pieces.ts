/** Size in bytes of each read from a file. */
export const READ_BYTES = 1024 * 1024;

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
