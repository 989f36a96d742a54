import { strictEqual, throws } from "node:assert/strict";
import { fileText } from "./text_file.ts";

const utf16 = (text: string, mark: number[], high: 0 | 1) =>
  Uint8Array.from([
    ...mark,
    ...[...text].flatMap((c) => high ? [0, c.charCodeAt(0)] : [c.charCodeAt(0), 0]),
  ]);

Deno.test("UTF-8 and UTF-16 with a byte-order mark are read", () => {
  strictEqual(fileText("a", new TextEncoder().encode("\uFEFFgrün")), "grün");
  strictEqual(fileText("a", utf16("a: b", [0xff, 0xfe], 0)), "a: b");
  strictEqual(fileText("a", utf16("a: b", [0xfe, 0xff], 1)), "a: b");
});

Deno.test("other encodings are refused with the line number", () => {
  const latin1 = Uint8Array.from([...new TextEncoder().encode("ä=1\nPASSWORD=gr"), 0xfc, 0x6e, 10]);
  throws(
    () => fileText("app.env", latin1),
    /^FleetError: app\.env:2: this line is not UTF-8: save/,
  );
  throws(() => fileText("app.env", utf16("a\nb", [], 0)), /app\.env:1: this line is not UTF-8/);
});
