import assert from "node:assert/strict";
import process from "node:process";
import { jsonText, printable, printableLine, printableSentence, withTexts } from "./printable.ts";

/** Every control character, and every character that reorders text. */
const CONTROLS = [
  ...Array.from({ length: 0x20 }, (_, i) => i),
  ...Array.from({ length: 0x21 }, (_, i) => 0x7f + i),
  ...[0x061c, 0x200e, 0x200f, 0x2028, 0x2029, 0x202a, 0x202b, 0x202c, 0x202d, 0x202e],
  ...[0x2066, 0x2067, 0x2068, 0x2069],
].map((code) => String.fromCharCode(code));
/** Letters of several scripts, combined characters and emoji. */
const TEXT = "Zürich Ωμέγα שלום مرحبا नमस्ते 日本語 👩‍👩‍👧 é€… a\u00adb";

Deno.test("control characters are replaced, and all other text stays as it is", () => {
  for (const char of CONTROLS) {
    assert.equal(printableLine(`a${char}b`), "a?b", JSON.stringify(char));
    const text = printable(`a${char}b`);
    assert.equal(text, char === "\n" || char === "\t" ? `a${char}b` : "a?b", JSON.stringify(char));
  }
  for (const clean of [printableLine, printableSentence, printable]) {
    assert.equal(clean(TEXT), TEXT);
  }
});

Deno.test("removing colours leaves no other escape sequence behind", () => {
  assert.equal(printable("\x1b[1;31mred\x1b[0m\r\nnext"), "red\nnext");
  assert.equal(printable("\x1b\x1b[0m[2J"), "?[2J");
  assert.equal(printableSentence("one \r\n  two\n"), "one two ");
});

Deno.test("escaped JSON parses to the same value", () => {
  const value = { [CONTROLS.join("")]: [TEXT, CONTROLS.join("x")] };
  for (const indent of [undefined, 2]) {
    const text = jsonText(value, indent);
    assert.equal(printable(text), text);
    assert.deepEqual(JSON.parse(text), value);
  }
});

Deno.test("every string of an object is cleaned; only a certificate keeps its line ends", () => {
  const pem = "-----BEGIN CERTIFICATE-----\nMIIB+/=\nAAAA\n-----END CERTIFICATE-----\n";
  const value = { "a\x1b": [{ b: "\x9b2J", n: 1, none: null }], pem, bad: `${pem}\x1b[2J` };
  assert.deepEqual(withTexts(value, printableLine), {
    "a?": [{ b: "?2J", n: 1, none: null }],
    pem,
    bad: printableLine(`${pem}\x1b[2J`),
  });
});

Deno.test("a long run of spaces does not hold up a sentence", () => {
  const [text, before] = [`a${" ".repeat(100_000)}b`, process.threadCpuUsage()];
  assert.equal(printableSentence(text), text);
  assert.ok(process.threadCpuUsage(before).user < 500_000);
});

Deno.test("a program's tabs and colours leave no question marks in a sentence", () => {
  assert.equal(
    printableSentence("\x1b[31mFATAL\x1b[0m\tno table\n\tat Db"),
    "FATAL no table at Db",
  );
  assert.equal(printableSentence("\x1b\x1b[0m[2J"), "?[2J");
});
