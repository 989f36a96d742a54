import { LineSplitter } from "@/src/base/lines.ts";
import { decoded } from "./decoded.ts";
import { readLogBatches } from "@/src/base/log_frames.ts";
import { chunksOf } from "./chunks.ts";

/** One line of a task's output. */
export interface LogLine {
  readonly key: number;
  readonly stream: "stdout" | "stderr" | "system";
  /**
   * The timestamp as the engine wrote it. Empty for lines without one, such as messages from the
   * agent.
   */
  readonly time: string;
  readonly task: string;
  readonly node: string;
  /** The name of the service, in the log of a stack. */
  readonly service?: string | undefined;
  readonly text: string;
}

/**
 * Maximum number of characters shown per line. Longer lines are truncated, because nobody reads a
 * megabyte-long line.
 */
const MAX_SHOWN = 4_096;
/** A longer line of a terminal is treated as malformed. */
const MAX_LINE_CHARS = 16 * 1024 * 1024;
const decoder = new TextDecoder();

/**
 * Reads the lines of a log from a response. If the task has a TTY, the log is plain text rather
 * than multiplexed frames.
 */
export async function* readLogLines(response: Response): AsyncGenerator<LogLine[]> {
  if (!response.body) return;
  const framed = response.headers.get("content-type")?.includes("multiplexed");
  const chunks = chunksOf(response.body);
  yield* framed ? framedLines(chunks) : plainLines(chunks);
}

async function* plainLines(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<LogLine[]> {
  const splitter = new LineSplitter({
    maxChars: MAX_LINE_CHARS,
    tooLong: () => new Error("the log cannot be read"),
  });
  let key = 0;
  for await (const bytes of chunks) {
    const lines = splitter.take(bytes);
    if (lines.length > 0) yield lines.map((text) => lineOf(key++, "stdout", text));
  }
  for (const text of splitter.end()) yield [lineOf(key++, "stdout", text)];
}

async function* framedLines(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<LogLine[]> {
  let key = 0;
  for await (const frames of readLogBatches(chunks)) {
    yield frames.map(({ stream, payload }) =>
      lineOf(key++, stream === "error" ? "system" : stream, decoder.decode(payload))
    );
  }
}

/** Parses `TIME key=value,… text`, the format of `timestamps=1&details=1`. */
function lineOf(key: number, stream: LogLine["stream"], raw: string): LogLine {
  const text = raw.replace(/\r?\n?$/, "");
  const [, time, details, rest] = /^(\d{4}-\S+Z) (\S*com\.docker\.swarm\S*) ?(.*)$/s.exec(text) ??
    [];
  if (time === undefined) return { key, stream, time: "", task: "", node: "", text: cut(text) };
  const values = new Map(
    details!.split(",").map((pair) => {
      const at = pair.indexOf("=");
      return [pair.slice(0, at), decoded(pair.slice(at + 1))] as const;
    }),
  );
  return {
    key,
    stream,
    time,
    task: values.get("com.docker.swarm.task.id") ?? "",
    node: values.get("com.docker.swarm.node.id") ?? "",
    text: cut(rest!),
  };
}

function cut(text: string): string {
  return text.length <= MAX_SHOWN
    ? text
    : `${text.slice(0, MAX_SHOWN)} … (${text.length} characters)`;
}

/** Merges logs by time. A line without a time stays behind the line before it. */
export function mergeLogs(logs: readonly (readonly LogLine[])[]): readonly LogLine[] {
  return logs.flatMap((lines) => {
    let time = "";
    return lines.map((line) => ({ line, time: time = line.time || time }));
  }).sort((a, b) => +(a.time > b.time) - +(a.time < b.time)).map(({ line }) => line);
}
