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
