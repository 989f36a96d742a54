/**
 * Calls every route that has a path parameter with invalid values, such as file paths and control
 * characters. The routes come from the API itself, so the test also covers new routes.
 */
import assert from "node:assert/strict";
import { errorResponse } from "@/src/api/error_status.ts";
import { parseHead } from "@/src/api/front/request_head.ts";
import { frontRequest } from "@/src/api/front/front_request.ts";
import { isPlainPath } from "@/src/base/plain_path.ts";
import { api } from "../cluster_api.ts";

const EVIL = [
  ...["../../etc/passwd", "..%2f..%2fetc%2fpasswd", "%2e%2e/%2e%2e", "..", ".", "%2e%2e", "a%2fb"],
  ...[
    "a%00b",
    "%0d%0aSet-Cookie:%20x",
    "a%0a2026-01-01T00:00:00.000Z%20error%20forged",
    "%1b%5b2J",
  ],
  ...["__proto__", "constructor", "toString", "hasOwnProperty", "%ff%fe", "%", "%zz", "%u0041"],
  ...["*", "%27%22%3c%3e", "$(id)", "%60id%60", "-x", "%20", "%F0%9F%92%A9", "x".repeat(5_000)],
];
/** Matches the parameters in a route pattern. A parameter can list its allowed values in braces. */
const PARAMETER = /:\w+(?:\{[^}]*\})?|\*/g;
/** A request is considered hung if it takes longer than this. */
const LONGEST_MS = 20_000;

Deno.test("invalid path parameters are refused with a sentence in every route, and change nothing", async (t) => {
  const { app, store, write, asked, routes } = api();
  // Some routes wait for the first report of every node.
  write((tx) => tx.update("node", { ...tx.get("node", "node1")!, Status: { State: "ready" } }));
  const open = routes.filter(({ path }) => path.match(PARAMETER));
  assert(open.length > 25, `only ${open.length} routes take something`);
  const before = store.index;
  for (const { method, path } of open) {
    const verb = method === "ALL" ? "GET" : method;
    await t.step(`${verb} ${path}`, async () => {
      for (const text of EVIL) {
        const target = `/v1.41${path.replace(PARAMETER, () => text)}?version=1`;
        const head = `${verb} ${target} HTTP/1.1\r\ncontent-type: application/json\r\n\r\n`;
        const bytes = (text: string) => new TextEncoder().encode(text);
        const { signal } = new AbortController();
        const begun = performance.now();
        const response = await Promise.try(() =>
          app(frontRequest(parseHead(bytes(head)), bytes("{}"), signal))
        ).catch(errorResponse);
        const body = await response.text();
        const what = `${target.slice(0, 120)}: ${response.status} ${body.slice(0, 200)}`;
        assert(performance.now() - begun < LONGEST_MS, what);
        assert(response.status < 500 || response.status === 501 || response.status === 503, what);
        if (response.status >= 400) {
          const { message } = JSON.parse(body) as { message?: unknown };
          assert(typeof message === "string" && message !== "", what);
        }
        assert.equal(response.headers.get("set-cookie"), null, what);
        assert.equal(store.index, before, `${what}: changed something`);
      }
    });
  }
  // fleet passes paths to the engine without decoding them, so control characters stay escaped.
  // deno-lint-ignore no-control-regex
  for (const target of asked) assert.doesNotMatch(target, /[\x00-\x20\x7f]/);
  // No path that reaches the engine may contain `..` or a similar segment, even in escaped form.
  // The engine would treat `/networks/..%2Fcontainers%2Fjson` as `/containers/json`.
  assert.deepEqual(asked.filter((target) => !isPlainPath(target.split("?", 1)[0]!)), []);
});
