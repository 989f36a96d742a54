import assert from "node:assert/strict";
import { type LineLimit, LineSplitter, readLines } from "./lines.ts";

const REFUSE: LineLimit = { maxChars: 8, tooLong: () => new Error("too long") };
const CUT: LineLimit = { maxChars: 8, tooLong: "cut" };

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

function linesOf(texts: readonly string[], limit: LineLimit = REFUSE): Promise<string[]> {
  return Array.fromAsync(readLines(texts.map(bytesOf), limit));
}

/** A stream that repeats `text` until it is cancelled. */
function endless(text: string): { stream: ReadableStream<Uint8Array>; isCancelled: () => boolean } {
  let cancelled = false;
  const stream = new ReadableStream<Uint8Array>({
    pull: (out) => out.enqueue(bytesOf(text)),
    cancel: () => void (cancelled = true),
  });
  return { stream, isCancelled: () => cancelled };
}

Deno.test("lines: chunks of any size give the same lines, even if they split a character", async () => {
  const bytes = bytesOf("aé€\n\n😀b\r\nlast ü");
  for (let size = 1; size <= bytes.length; size++) {
    const chunks: Uint8Array[] = [];
    for (let at = 0; at < bytes.length; at += size) chunks.push(bytes.subarray(at, at + size));
    const lines = await Array.fromAsync(readLines(chunks, REFUSE));
    assert.deepEqual(lines, ["aé€", "", "😀b\r", "last ü"], `chunks of ${size} bytes`);
  }
});

Deno.test("lines: a carriage return stays in its line", async () => {
  assert.deepEqual(await linesOf(["a\r", "\nb\rc\r\n"]), ["a\r", "b\rc\r"]);
});

Deno.test("lines: a final newline or an empty stream adds no line", async () => {
  assert.deepEqual(await linesOf(["a\n", ""]), ["a"]);
  assert.deepEqual(await linesOf([]), []);
});

Deno.test("lines: only `end` returns a last line without a newline", () => {
  const splitter = new LineSplitter(REFUSE);
  assert.deepEqual(splitter.take(bytesOf("a\nb")), ["a"]);
  assert.deepEqual(splitter.take(bytesOf("€").subarray(0, 2)), []);
  assert.deepEqual(splitter.end(), ["b\uFFFD"]);
});

Deno.test("lines: the limit applies to each line, not to the stream", async () => {
  const lines = await linesOf(["12345678", "\n1234", "5678", "\n"]);
  assert.deepEqual(lines, ["12345678", "12345678"]);
});

Deno.test("lines: a line over the limit is refused and discarded", () => {
  const splitter = new LineSplitter(REFUSE);
  splitter.take(bytesOf("12345678"));
  assert.throws(() => splitter.take(bytesOf("9")), /too long/);
  assert.deepEqual(splitter.end(), []);
});

Deno.test("lines: a cut line keeps its start, and the next line is whole", async () => {
  const lines = await linesOf(["123456789", "abc", "def\nne", "xt\n123456789", "x"], CUT);
  assert.deepEqual(lines, ["12345678", "next", "12345678"]);
});

Deno.test("lines: an early stop cancels the source", async () => {
  const { stream, isCancelled } = endless("a\nb\n");
  for await (const _ of readLines(stream, REFUSE)) break;
  assert.ok(isCancelled());
});

Deno.test("lines: a line that never ends cancels the source", async () => {
  const { stream, isCancelled } = endless("abc");
  await assert.rejects(Array.fromAsync(readLines(stream, REFUSE)), /too long/);
  assert.ok(isCancelled());
});

Deno.test("lines: an error of the source follows the complete lines", async () => {
  function* broken(): Generator<Uint8Array> {
    yield bytesOf("a\nhalf");
    throw new Error("broken");
  }
  const lines = readLines(broken(), REFUSE);
  assert.equal((await lines.next()).value, "a");
  await assert.rejects(lines.next(), /broken/);
});
