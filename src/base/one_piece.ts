/** Streams `bytes` as a single chunk. If `bytes` is empty, the stream has no chunks. */
// deno-lint-ignore require-await -- there is nothing to wait for
export async function* inOnePiece(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  if (bytes.length > 0) yield bytes;
}
