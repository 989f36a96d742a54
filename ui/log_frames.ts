import { LineSplitter } from "../src/base/lines.ts";
import { decoded } from "./decoded.ts";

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

const HEAD_BYTES = 8;
/**
 * Maximum number of characters shown per line. Longer lines are truncated, because nobody reads a
 * megabyte-long line.
 */
const MAX_SHOWN = 4_096;
/** A frame is treated as malformed if its header declares more than this many bytes. */
const MAX_FRAME_BYTES = 16 * 1024 * 1024;
const STREAMS = ["stdout", "stdout", "stderr", "system"] as const;
const decoder = new TextDecoder();

/**
 * Reads the lines of a log from a response. If the task has a TTY, the log is plain text rather
 * than multiplexed frames.
 */
export async function* readLogLines(response: Response): AsyncGenerator<LogLine[]> {
  if (!response.body) return;
  const framed = response.headers.get("content-type")?.includes("multiplexed");
  yield* framed ? framedLines(response.body) : plainLines(response.body);
}

async function* plainLines(body: ReadableStream<Uint8Array>): AsyncGenerator<LogLine[]> {
  const splitter = new LineSplitter({
    maxChars: MAX_FRAME_BYTES,
    tooLong: () => new Error("the log cannot be read"),
  });
  let key = 0;
  const reader = body.getReader();
  try {
    for (;;) {
      const { value, done } = await reader.read();
      const lines = done ? splitter.end() : splitter.take(value);
      if (lines.length > 0) yield lines.map((text) => lineOf(key++, "stdout", text));
      if (done) return;
    }
  } finally {
    await reader.cancel().catch(() => {});
  }
}

/**
 * Reads the frames of Docker's multiplexed stream: one byte for the stream, three zeros, four bytes
 * for the length, then the data.
 */
async function* framedLines(body: ReadableStream<Uint8Array>): AsyncGenerator<LogLine[]> {
  let rest = new Uint8Array(0);
  let key = 0;
  const reader = body.getReader();
  try {
    for (;;) {
      const { value, done } = await reader.read();
      if (done) return;
      const bytes = new Uint8Array(rest.length + value.length);
      bytes.set(rest);
      bytes.set(value, rest.length);
      const view = new DataView(bytes.buffer);
      const lines: LogLine[] = [];
      let at = 0;
      while (bytes.length - at >= HEAD_BYTES) {
        const length = view.getUint32(at + 4);
        if (length > MAX_FRAME_BYTES) throw new Error("the log cannot be read");
        if (bytes.length - at - HEAD_BYTES < length) break;
        const stream = STREAMS[bytes[at]!] ?? "stdout";
        const content = bytes.subarray(at + HEAD_BYTES, at + HEAD_BYTES + length);
        at += HEAD_BYTES + length;
        lines.push(lineOf(key++, stream, decoder.decode(content)));
      }
      rest = bytes.slice(at);
      if (lines.length > 0) yield lines;
    }
  } finally {
    await reader.cancel().catch(() => {});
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
