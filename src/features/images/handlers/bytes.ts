import { concatBytes } from "@/src/base/concat_bytes.ts";
import { inOnePiece } from "@/src/base/one_piece.ts";
import { FleetError } from "@/src/base/errors.ts";

/** Chunk size for a reader that does not supply its own buffer. */
const DEFAULT_READ_BYTES = 64 * 1024;

export function bodyOf(request: Request): AsyncIterable<Uint8Array> {
  return request.body ?? inOnePiece(new Uint8Array(0));
}

/** Yields the first `length` bytes. @throws FleetError unavailable if there are fewer */
export async function* upTo(
  bytes: AsyncIterable<Uint8Array>,
  length: number,
): AsyncGenerator<Uint8Array> {
  let left = length;
  if (left === 0) return;
  for await (const piece of bytes) {
    yield piece.subarray(0, left);
    left -= piece.length;
    if (left <= 0) return;
  }
  throw new FleetError("unavailable", `a file ended ${left} bytes too early: try again`);
}

/**
 * A response body that copies each piece of `bytes` into the reader's buffer. The producer of
 * `bytes` can therefore use one buffer for all pieces. If the reader reuses its buffer too, a layer
 * is transferred without allocating memory.
 */
export function byteStream(bytes: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> {
  const pieces = bytes[Symbol.asyncIterator]();
  let rest: Uint8Array = new Uint8Array(0);
  return new ReadableStream({
    type: "bytes",
    autoAllocateChunkSize: DEFAULT_READ_BYTES,
    async pull(controller) {
      while (rest.length === 0) {
        const { done, value } = await pieces.next();
        if (done) {
          controller.close();
          return controller.byobRequest?.respond(0);
        }
        rest = value;
      }
      // `byobRequest` is null if the reader has cancelled the stream in the meantime.
      const request = controller.byobRequest;
      if (!request?.view) return;
      const { buffer, byteOffset, byteLength } = request.view;
      const part = rest.subarray(0, byteLength);
      new Uint8Array(buffer, byteOffset).set(part);
      rest = rest.subarray(part.length);
      request.respond(part.length);
    },
    cancel: async () => void await pieces.return?.(),
  });
}

/**
 * Collects all bytes into one array.
 * @throws FleetError invalid when there are more than `maxBytes`
 */
export async function whole(
  bytes: AsyncIterable<Uint8Array>,
  maxBytes: number,
): Promise<Uint8Array<ArrayBuffer>> {
  const pieces: Uint8Array[] = [];
  let size = 0;
  for await (const piece of bytes) {
    size += piece.length;
    if (size > maxBytes) {
      throw new FleetError("invalid", `a manifest has at most ${maxBytes} bytes`);
    }
    pieces.push(piece.slice());
  }
  return concatBytes(pieces);
}
