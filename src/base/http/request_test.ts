import assert from "node:assert/strict";
import { encodeHead } from "./request.ts";

const head = (target: string, value: string) =>
  encodeHead({ method: "GET", target, headers: [["a", value]] });

Deno.test("a head has one byte for each character", () => {
  assert.equal(String.fromCharCode(...head("/x", "\xe0")), "GET /x HTTP/1.1\r\na: \xe0\r\n\r\n");
});

Deno.test("no path or value can add a line to a head", () => {
  // The low byte of U+010A is a line feed.
  for (const text of ["a\r\nb: c", "a\n", "a\u010ab"]) {
    assert.throws(() => head(`/${text}`, ""), /method or path/);
    assert.throws(() => head("/", text), /header "a"/);
  }
});
