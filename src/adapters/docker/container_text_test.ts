import assert from "node:assert/strict";
import { refusalSentence, unhealthySentence } from "./container_text.ts";
import type { Inspection } from "./inspection.ts";

const sentenceFor = (Output: string) =>
  unhealthySentence(
    { Config: {}, State: { Health: { Log: [{ Output }] } } } as unknown as Inspection,
  );

const CURL_TABLE =
  "  % Total    % Received % Xferd  Average Speed   Time    Time     Time  Current\n" +
  "                                 Dload  Upload   Total   Spent    Left  Speed\n" +
  "\r  0     0    0     0    0     0      0      0 --:--:-- --:--:-- --:--:--     0" +
  "\r  0   153    0     0    0     0      0      0 --:--:--  0:00:01 --:--:--     0";

Deno.test("a failed curl shows its error, and not its table", () => {
  const error = "curl: (22) The requested URL returned error: 500";
  for (const gap of ["\n", ""]) {
    assert.equal(sentenceFor(`${CURL_TABLE}${gap}${error}\n`), `unhealthy container: ${error}`);
  }
});

Deno.test("a long output of a health check shows its last whole lines", () => {
  const trace = "  at connect (/app/node_modules/db/lib/client.js:10:3)\n".repeat(20);
  assert.match(sentenceFor(`${trace}Error: refused`), /^unhealthy container: at .*Error: refused$/);
  assert.match(sentenceFor("the cause " + "word ".repeat(99)), /: the cause (word )+word…$/);
});

Deno.test("the engine's refusal of a task quotes no password of its command or its share", () => {
  const line = "redis-server --requirepass hunter";
  for (const spec of [{ Args: [line] }, { Command: [line] }]) {
    assert.equal(
      refusalSentence(spec, `exec: "${line}": executable file not found`),
      'exec: "redis-server --requirepass (hidden)": executable file not found',
    );
  }
  assert.doesNotMatch(refusalSentence({}, "mount //nas, data: user=ann,pass=hunter"), /hunter/);
});
