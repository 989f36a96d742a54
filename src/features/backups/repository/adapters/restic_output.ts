/**
 * Reads the output and the errors of a running restic in bounded pieces, and passes them to the
 * caller's callbacks.
 */
import { FleetError } from "@/src/base/errors.ts";
import { type LineLimit, LineSplitter, readLines } from "@/src/base/lines.ts";
import { ResticErrors } from "./restic_errors.ts";
import { maybeJson } from "@/src/base/parse_json.ts";
import { advanced } from "@/src/adapters/host/progress.ts";

/** The limit of a line of output, and of one object in a list. A longer one fails the command. */
export const MAX_CHARS = 4 * 1024 * 1024;
/** A long error message is cut, because its beginning says what it is about. */
const ERROR_LIMIT: LineLimit = { maxChars: MAX_CHARS, tooLong: "cut" };
/** The counters in restic's progress lines. A change shows that it still works. */
const STATUS_COUNTS = /"(?:total_files|(?:files|bytes)_(?:done|restored))":\d+/g;

/** Where restic's output goes. */
export interface Receivers {
  /** Receives each line that restic prints. */
  readonly onLine?: (line: string) => void;
  /**
   * Receives each chunk of output. Use this callback for commands whose lines can be
   * arbitrarily long. If `onBytes` is set, `onLine` is not called.
   */
  readonly onBytes?: (bytes: Uint8Array) => void;
  /** Receives each line of its standard error. */
  readonly onError?: (line: string) => void;
  /** Receives the output instead of the callbacks. */
  readonly output?: WritableStream<Uint8Array>;
}

export const tooLong = (): FleetError =>
  new FleetError("unavailable", "restic printed a line that is too long: try another version");

export async function readOutput(
  stream: ReadableStream<Uint8Array>,
  { output, onBytes, onLine }: Receivers,
): Promise<void> {
  if (output) return await stream.pipeTo(output);
  if (onBytes) {
    for await (const bytes of stream) onBytes(bytes);
    return;
  }
  let counts = "";
  const take = (line: string): void => {
    // A changed counter is reported as progress. Nothing else shows that restic still works on
    // unchanged files of a slow share, which cost it neither bytes nor processor time.
    const newCounts = line.match(STATUS_COUNTS)?.join() ?? counts;
    if (newCounts !== counts) advanced();
    counts = newCounts;
    onLine?.(line);
  };
  const lines = new LineSplitter({ maxChars: MAX_CHARS, tooLong });
  for await (const bytes of stream) lines.take(bytes).forEach(take);
  lines.end().forEach(take);
}

/** Aborts `giveUp` once the errors show that restic cannot succeed. */
export async function readErrors(
  stream: ReadableStream<Uint8Array>,
  giveUp: AbortController,
  onError: Receivers["onError"],
): Promise<ResticErrors> {
  const errors = new ResticErrors();
  const beganMs = performance.now();
  for await (const line of readLines(stream, ERROR_LIMIT)) {
    onError?.(line);
    errors.add(line, performance.now() - beganMs);
    if (errors.hopeless !== undefined || errors.hasLostLock) giveUp.abort();
  }
  return errors;
}

/**
 * The last JSON document in restic's output. Some versions print progress or notes on their cache
 * around it. A document is one line, or runs from a line `{` to a line `}`. Returns undefined if
 * there is none.
 */
export function lastDocument(lines: readonly string[]): unknown {
  for (let end = lines.length - 1; end >= 0; end--) {
    const start = lines[end] === "}" ? lines.lastIndexOf("{", end) : end;
    const text = lines.slice(start, end + 1).join("");
    const looksLikeDocument = /^([[{]|null$)/.test(text);
    const value = looksLikeDocument ? maybeJson(text) : undefined;
    if (value !== undefined) return value;
  }
}
