/** The head of an HTTP/1 message: its first line and its headers (RFC 9112). */
// @ts-types="../exodus_bytes.d.ts"
import { isomorphicDecode } from "@exodus/bytes/encoding-lite.js";
import type { Duplex } from "../duplex.ts";

/** No real peer sends this much, so a longer head is an attack or an accident. */
export const MAX_HEAD_BYTES = 64 * 1024;

export interface Head {
  readonly firstLine: string;
  /** In the order in which they were sent, with lower-case names, and one character for each byte. */
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** Whether a line was no header. Such a line is left out. */
  readonly isMalformed: boolean;
}

export interface AnswerHead extends Pick<Head, "headers"> {
  readonly status: number;
  /** The bytes that were read after the head. */
  readonly rest: Uint8Array;
}

const BLANK_LINE = "\r\n\r\n";
/** A name, a colon and a value without control characters, except the tab. */
const HEADER_LINE = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+:[\t\x20-\xff]*$/;
const STATUS_LINE = /^HTTP\/1\.[01] ([1-5]\d{2})(?: |$)/;

/**
 * Returns the offset just after the blank line that ends the head, or -1 if there is none. Skips
 * the first `seen` bytes, which an earlier call has searched.
 */
export function headEnd(bytes: Uint8Array, seen = 0): number {
  for (let i = Math.max(3, seen); i < bytes.length; i++) {
    if (bytes[i] === 10 && bytes[i - 1] === 13 && bytes[i - 2] === 10 && bytes[i - 3] === 13) {
      return i + 1;
    }
  }
  return -1;
}

/** `bytes` is a whole head, with its blank line. */
export function splitHead(bytes: Uint8Array): Head {
  const [firstLine = "", ...lines] = isomorphicDecode(bytes).slice(0, -BLANK_LINE.length)
    .split("\r\n");
  const headers = lines.filter((line) => HEADER_LINE.test(line)).map(nameAndValue);
  return { firstLine, headers, isMalformed: headers.length < lines.length };
}

/** `trim` would also remove the byte 0xa0, with which letters such as "à" end in UTF-8. */
function nameAndValue(line: string): [name: string, value: string] {
  const colon = line.indexOf(":");
  let from = colon + 1;
  let to = line.length;
  while (from < to && (line[from] === " " || line[from] === "\t")) from++;
  while (to > from && (line[to - 1] === " " || line[to - 1] === "\t")) to--;
  return [line.slice(0, colon).toLowerCase(), line.slice(from, to)];
}

/** The value of the first header with this lower-case name. */
export function header({ headers }: Pick<Head, "headers">, name: string): string | undefined {
  for (const pair of headers) if (pair[0] === name) return pair[1];
  return undefined;
}

/** Undefined if the connection ends before the head does, or the answer is not HTTP. */
export async function readAnswerHead(connection: Duplex): Promise<AnswerHead | undefined> {
  const bytes = new Uint8Array(MAX_HEAD_BYTES);
  for (let held = 0; held < bytes.length;) {
    const count = await connection.read(bytes.subarray(held));
    if (count === null) break;
    const end = headEnd(bytes.subarray(0, held + count), held);
    held += count;
    if (end < 0) continue;
    const { firstLine, headers } = splitHead(bytes.subarray(0, end));
    const status = Number(STATUS_LINE.exec(firstLine)?.[1]);
    return status ? { status, headers, rest: bytes.slice(end, held) } : undefined;
  }
  return undefined;
}
