import { concatBytes } from "../../base/concat_bytes.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { frame } from "../../base/log_frames.ts";

/**
 * Length of a frame header. Docker uses frames to multiplex stdout and stderr into one stream. The
 * header has a byte for the stream, three zeros, and the payload's length in big-endian order.
 */
export const HEAD_BYTES = 8;
/** The engine splits messages at 16 KiB, so a much longer frame is malformed. */
const MAX_FRAME_BYTES = 1024 * 1024;
/** Frames per batch. */
const MAX_BATCH = 256;

export const STDOUT = 1;
/** The stream for the server's own messages; clients show them as errors. */
export const SYSTEM = 3;

export interface LogFrame {
  readonly stream: number;
  readonly payload: Uint8Array;
}

/**
 * Yields the bytes of `body`, re-chunked so that every chunk ends on a frame boundary.
 * @throws FleetError invalid for malformed frames
 */
async function* wholeFrames(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let rest: Uint8Array = new Uint8Array(0);
  for await (const chunk of body) {
    const bytes = rest.length === 0 ? chunk : concatBytes([rest, chunk]);
    let at = 0;
    for (;;) {
      const next = frameEnd(bytes, at);
      if (next === undefined) break;
      at = next;
    }
    // Copy the remaining bytes instead of keeping a view of them, so that the chunk can be freed.
    rest = bytes.slice(at);
    if (at > 0) yield bytes.subarray(0, at);
  }
}

/**
 * Passes a framed log on unchanged. If reading the log fails, appends a final frame with the
 * reason.
 */
export async function* withReason(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* wholeFrames(body);
  } catch (error) {
    yield frame(SYSTEM, new TextEncoder().encode(`Error grabbing logs: ${messageOf(error)}\n`));
  }
}

/**
 * Reads frames from chunks of any size and returns them in small batches as they arrive.
 * @throws FleetError invalid for malformed frames
 */
export async function* readFrames(
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<readonly LogFrame[]> {
  for await (const bytes of wholeFrames(body)) {
    let frames: LogFrame[] = [];
    for (let at = 0; at < bytes.length;) {
      const end = frameEnd(bytes, at)!;
      frames.push({ stream: bytes[at]!, payload: bytes.subarray(at + HEAD_BYTES, end) });
      at = end;
      if (frames.length === MAX_BATCH) {
        yield frames;
        frames = [];
      }
    }
    if (frames.length > 0) yield frames;
  }
}

/** Returns the end offset of the frame that starts at `at`, or undefined if it is incomplete. */
function frameEnd(bytes: Uint8Array, at: number): number | undefined {
  if (bytes.length - at < HEAD_BYTES) return undefined;
  const length = bytes[at + 4]! * 2 ** 24 + (bytes[at + 5]! << 16) + (bytes[at + 6]! << 8) +
    bytes[at + 7]!;
  if (length > MAX_FRAME_BYTES) throw new FleetError("invalid", "a log frame is too long");
  const end = at + HEAD_BYTES + length;
  return end <= bytes.length ? end : undefined;
}

/**
 * Writes a frame's header into `bytes` at offset `at`. The header's eight bytes must be zero
 * beforehand.
 */
export function writeHead(bytes: Uint8Array, at: number, stream: number, length: number): void {
  bytes[at] = stream;
  bytes[at + 4] = length >>> 24;
  bytes[at + 5] = length >>> 16;
  bytes[at + 6] = length >>> 8;
  bytes[at + 7] = length;
}
