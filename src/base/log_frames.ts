import { concatBytes } from "./concat_bytes.ts";
import { FleetError } from "./errors.ts";

/** A frame of Docker's multiplexed stream. */
export interface LogFrame {
  readonly stream: "stdout" | "stderr" | "error";
  readonly payload: Uint8Array;
}

const HEADER = 8;
/**
 * Largest accepted payload of a frame in bytes. A frame holds the data from a single read of a log.
 */
const MAX_FRAME = 16 * 1024 * 1024;

export function frame(stream: number, payload: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(HEADER + payload.length);
  bytes[0] = stream;
  new DataView(bytes.buffer).setUint32(4, payload.length);
  bytes.set(payload, HEADER);
  return bytes;
}

/** Splits a byte stream into frames. @throws FleetError internal if the bytes are not frames */
export async function* readLogFrames(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<LogFrame> {
  for await (const frames of readLogBatches(chunks)) yield* frames;
}

/** Like {@link readLogFrames}, but yields the frames in batches, one array per input chunk. */
export async function* readLogBatches(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<readonly LogFrame[]> {
  let rest: Uint8Array = new Uint8Array();
  for await (const chunk of chunks) {
    // The payloads are views of this copy, so the source may use its chunk again.
    rest = rest.length === 0 ? chunk.slice() : concatBytes([rest, chunk]);
    const frames: LogFrame[] = [];
    const view = new DataView(rest.buffer, rest.byteOffset);
    let at = 0;
    while (rest.length - at >= HEADER) {
      const number = view.getUint8(at);
      const length = view.getUint32(at + 4);
      if (length > MAX_FRAME || number > 3) {
        throw new FleetError("internal", "the agent's answer is not a multiplexed log stream");
      }
      const end = at + HEADER + length;
      if (end > rest.length) break;
      const stream = number === 3 ? "error" : number === 2 ? "stderr" : "stdout";
      frames.push({ stream, payload: rest.subarray(at + HEADER, end) });
      at = end;
    }
    rest = rest.subarray(at);
    if (frames.length > 0) yield frames;
  }
}
