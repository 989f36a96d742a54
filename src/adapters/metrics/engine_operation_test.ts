import assert from "node:assert/strict";
import { engineOperation } from "./engine_operation.ts";

Deno.test("operations contain no names or ids", () => {
  const cases: readonly (readonly [string, string, string])[] = [
    ["POST", "/containers/create?name=web.1.abc", "POST /containers/create"],
    ["POST", "/containers/web.1.abc/start", "POST /containers/{id}/start"],
    ["GET", "/containers/json?all=1", "GET /containers/json"],
    ["DELETE", "/containers/0123abcd?force=1", "DELETE /containers/{id}"],
    ["GET", "/_ping", "GET /_ping"],
    ["GET", "/images/a/b/c:1/json", "GET /images/{id}/b"],
    ["GET", "/what/ever", "GET other"],
  ];
  for (const [method, path, expected] of cases) {
    assert.equal(engineOperation(method, path), expected);
  }
});
