import { giveTurn } from "../../base/abortable.ts";
import type { Task } from "../../model/tasks/task.ts";
import { HEAD_BYTES, type LogFrame, writeHead } from "./frames.ts";

/** One message of one task, with the engine's timestamp. */
export interface LogLine {
  readonly task: Task;
  readonly stream: number;
  /** RFC 3339 with nanoseconds and fixed width, so that string order equals time order. */
  readonly time: string;
  /**
   * The attributes that the task's log driver adds to the line, as `key=value,…`; usually empty.
   */
  readonly details: Uint8Array;
  /** Includes the newline, if there was one. */
  readonly message: Uint8Array;
}

export interface LineFormat {
  readonly timestamps: boolean;
  readonly details: boolean;
  /** True if each line is sent in a frame with a header. Logs of a terminal have no frames. */
  readonly framed: boolean;
}

/** Bytes per write; a single longer line is still written whole. */
const MAX_PIECE_BYTES = 64 * 1024;
/** Maximum number of lines in one batch of merged output. */
const MAX_MERGED = 1_024;
/** The batches of many tasks are in memory, so merging them waits for nothing by itself. */
const LINES_PER_TURN = 16 * MAX_MERGED;
/** The logs that begin to be read in one turn of the event loop. */
const SOURCES_PER_TURN = 128;
const encoder = new TextEncoder();
const ascii = new TextDecoder("latin1");
const SPACE = 32;
const COMMA = 44;
const NOTHING = new Uint8Array(0);
const LONGEST_TIME = 40;
const TIME = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?Z$/;
const TIME_BYTES = "2026-01-01T00:00:00.000000000Z".length;

/**
 * Parses a log message that the engine has prefixed with a timestamp. With `hasDetails`, the log
 * driver's details and a space follow the timestamp.
 */
export function lineOf(task: Task, { stream, payload }: LogFrame, hasDetails = false): LogLine {
  const end = payload.subarray(0, LONGEST_TIME).indexOf(SPACE);
  const [whole, start = "", fraction = ""] = TIME.exec(
    end < 0 ? "" : ascii.decode(payload.subarray(0, end)),
  ) ?? [];
  if (whole === undefined) return { task, stream, time: "", details: NOTHING, message: payload };
  const time = whole.length === TIME_BYTES ? whole : `${start}.${fraction.padEnd(9, "0")}Z`;
  const rest = payload.subarray(end + 1);
  const at = hasDetails ? rest.indexOf(SPACE) : -1;
  const details = at > 0 ? rest.subarray(0, at) : NOTHING;
  return { task, stream, time, details, message: at < 0 ? rest : rest.subarray(at + 1) };
}

/**
 * Formats lines for clients, each as `[time ][details ]message`, framed or plain. Returns pieces of
 * at most 64 KiB; a longer line is a piece of its own.
 */
export function* inPieces(lines: readonly LogLine[], format: LineFormat): Generator<Uint8Array> {
  const details = new Map<Task, Uint8Array>();
  let from = 0;
  let bytes = 0;
  for (const [i, line] of lines.entries()) {
    const own = lineBytes(line, format, details);
    if (i > from && bytes + own > MAX_PIECE_BYTES) {
      yield piece(lines.slice(from, i), bytes, format, details);
      from = i;
      bytes = 0;
    }
    bytes += own;
  }
  if (from < lines.length) yield piece(lines.slice(from), bytes, format, details);
}

function lineBytes(line: LogLine, format: LineFormat, details: Map<Task, Uint8Array>): number {
  return (format.framed ? HEAD_BYTES : 0) + (format.timestamps ? line.time.length + 1 : 0) +
    (format.details ? detailsBytes(line, details) : 0) + line.message.length;
}

/**
 * Length of a line's details in bytes, including the comma before the log driver's details and the
 * trailing space.
 */
function detailsBytes({ task, details }: LogLine, known: Map<Task, Uint8Array>): number {
  return detailsOf(task, known).length + (details.length > 0 ? details.length + 1 : 0) + 1;
}

function detailsOf(task: Task, known: Map<Task, Uint8Array>): Uint8Array {
  let bytes = known.get(task);
  if (!bytes) {
    const words = [
      `com.docker.swarm.node.id=${task.NodeID ?? ""}`,
      `com.docker.swarm.service.id=${task.ServiceID ?? ""}`,
      `com.docker.swarm.task.id=${task.ID}`,
    ];
    bytes = encoder.encode(words.join(","));
    known.set(task, bytes);
  }
  return bytes;
}

function piece(
  lines: readonly LogLine[],
  length: number,
  format: LineFormat,
  details: Map<Task, Uint8Array>,
): Uint8Array {
  const bytes = new Uint8Array(length);
  let at = 0;
  for (const line of lines) {
    if (format.framed) {
      writeHead(bytes, at, line.stream, lineBytes(line, format, details) - HEAD_BYTES);
      at += HEAD_BYTES;
    }
    if (format.timestamps) {
      at += encoder.encodeInto(line.time, bytes.subarray(at)).written;
      bytes[at++] = SPACE;
    }
    if (format.details) {
      const words = detailsOf(line.task, details);
      bytes.set(words, at);
      at += words.length;
      if (line.details.length > 0) {
        bytes[at++] = COMMA;
        bytes.set(line.details, at);
        at += line.details.length;
      }
      bytes[at++] = SPACE;
    }
    bytes.set(line.message, at);
    at += line.message.length;
  }
  return bytes;
}

/**
 * Returns `time` plus one nanosecond, in the engine's format `seconds.nanoseconds`. Resuming from
 * this time avoids repeating the last line.
 */
export const after = (time: string): string => engineTime(time, 1);

/** Returns `time` plus some nanoseconds in the engine's format. */
export function engineTime(time: string, plusNanos = 0): string {
  const ms = Date.parse(time);
  if (Number.isNaN(ms)) return "0";
  const nanos = Number(/\.(\d{9})Z$/.exec(time)?.[1] ?? "0") + plusNanos;
  const seconds = Math.floor(ms / 1000) + Math.floor(nanos / 1e9);
  return `${seconds}.${String(nanos % 1e9).padStart(9, "0")}`;
}

/** Lines of one task in order, in batches as they arrive. */
export type LineSource = AsyncGenerator<readonly LogLine[]>;

/**
 * Merges the log lines of several tasks in time order. Keeps only one batch per task in memory;
 * later lines wait in the task's stream. Yields the lines merged so far before it reads another
 * batch.
 */
export async function* merged(sources: readonly LineSource[]): LineSource {
  try {
    let turn = Promise.resolve();
    const all = await Promise.all(sources.map(async (source, rank) => {
      if (rank > 0 && rank % SOURCES_PER_TURN === 0) turn = turn.then(giveTurn);
      await turn;
      return { source, rank, lines: await nextLines(source), at: 0 };
    }));
    const heads: Head[] = [];
    for (const head of all) enqueue(heads, head);
    let out: LogLine[] = [];
    let sinceTurn = 0;
    for (let head = heads.pop(); head; head = heads.pop()) {
      const until = heads.length > 0 ? timeOf(heads.at(-1)!) : "\uffff";
      do out.push(head.lines![head.at++]!); while (
        head.at < head.lines!.length && timeOf(head) < until && out.length < MAX_MERGED
      );
      const empty = head.at === head.lines!.length;
      if (empty || out.length >= MAX_MERGED) {
        sinceTurn += out.length;
        yield out;
        out = [];
      }
      if (sinceTurn >= LINES_PER_TURN) {
        await giveTurn();
        sinceTurn = 0;
      }
      if (empty) {
        head.lines = await nextLines(head.source);
        head.at = 0;
      }
      enqueue(heads, head);
    }
  } finally {
    for (const source of sources) void source.return(undefined).catch(() => {});
  }
}

interface Head {
  readonly source: LineSource;
  /** Among lines of one time, the lower rank comes first. */
  readonly rank: number;
  /** The current batch; undefined once the source is exhausted. */
  lines: readonly LogLine[] | undefined;
  at: number;
}

const timeOf = ({ lines, at }: Head): string => lines![at]!.time;

/** Adds a task that has further lines. The task with the oldest next line is the last of `heads`. */
function enqueue(heads: Head[], head: Head): void {
  if (!head.lines) return;
  const time = timeOf(head);
  let [low, high] = [0, heads.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const other = timeOf(heads[middle]!);
    if (other > time || other === time && heads[middle]!.rank > head.rank) low = middle + 1;
    else high = middle;
  }
  heads.splice(low, 0, head);
}

async function nextLines(source: LineSource): Promise<readonly LogLine[] | undefined> {
  for (;;) {
    const next = await source.next();
    if (next.done) return undefined;
    if (next.value.length > 0) return next.value;
  }
}
