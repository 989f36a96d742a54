import { type LogFrame, STDOUT } from "./frames.ts";
import { concatBytes } from "../../base/concat_bytes.ts";

/** The engine splits a long line into pieces of this many bytes, each with its own timestamp. */
const PIECE_BYTES = 16 * 1024;
/** A line longer than this is passed on in parts. */
const MAX_LINE_BYTES = 1024 * 1024;
/** Lines per batch. */
const MAX_BATCH = 256;
const NEWLINE = 10;
/** Matches `2026-01-01T00:00:00.000000000Z ` before a message. */
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z /;
const LONGEST_TIME = 40;
const ascii = new TextDecoder("latin1");

/**
 * Splits the log of a container with a TTY into messages. Such a log does not use Docker's stream
 * framing. Each message begins with a timestamp, because the log request asks the engine for
 * timestamps. If the last line has no newline, it is yielded when the log ends.
 */
export async function* readTerminalLines(
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<readonly LogFrame[]> {
  let rest: Uint8Array = new Uint8Array(0);
  for await (const chunk of body) {
    // The search for a newline starts after `rest`, which is already known to contain none.
    const bytes = rest.length === 0 ? chunk : concatBytes([rest, chunk]);
    let lines: LogFrame[] = [];
    let start = 0;
    for (let from = rest.length; from < bytes.length;) {
      const end = bytes.indexOf(NEWLINE, from) + 1;
      if (end === 0) break;
      for (const payload of messagesOf(bytes.subarray(start, end))) {
        lines.push({ stream: STDOUT, payload });
      }
      start = from = end;
      if (lines.length >= MAX_BATCH) {
        yield lines;
        lines = [];
      }
    }
    if (lines.length > 0) yield lines;
    rest = bytes.slice(start);
    if (rest.length > MAX_LINE_BYTES) {
      const messages = messagesOf(rest);
      // The last message may continue in the next chunk.
      rest = messages.length > 1 ? messages.pop()! : new Uint8Array(0);
      yield messages.map((payload) => ({ stream: STDOUT, payload }));
    }
  }
  if (rest.length > 0) yield messagesOf(rest).map((payload) => ({ stream: STDOUT, payload }));
}

/** Splits a long line into the engine's messages; each of them begins with a timestamp. */
function messagesOf(line: Uint8Array): Uint8Array[] {
  const messages: Uint8Array[] = [];
  for (let at = 0; at < line.length;) {
    const next = at + timeBytes(line, at) + PIECE_BYTES;
    const end = next < line.length && timeBytes(line, next) > 0 ? next : line.length;
    messages.push(line.subarray(at, end));
    at = end;
  }
  return messages;
}

function timeBytes(line: Uint8Array, at: number): number {
  const start = ascii.decode(line.subarray(at, at + LONGEST_TIME));
  return TIME.exec(start)?.[0].length ?? 0;
}
