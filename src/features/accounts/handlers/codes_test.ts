import assert from "node:assert/strict";
import { codeAt, stepOf } from "./codes.ts";

const SECRET = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ";

Deno.test("codes are those of RFC 6238, appendix B", async () => {
  const seconds = [59, 1111111109, 1234567890, 20000000000];
  const codes = await Promise.all(seconds.map((time) => codeAt(SECRET, time * 1000)));
  assert.deepEqual(codes, ["287082", "081804", "005924", "353130"]);
});

Deno.test("a code fits one step early or late, also with a space", async () => {
  const at = (off: number) => stepOf(SECRET, "005 924", (1234567890 + off) * 1000);
  const step = 1234567890 / 30;
  assert.deepEqual(await Promise.all([-31, -30, 59, 60].map(at)), [
    undefined,
    step,
    step,
    undefined,
  ]);
});
