import assert from "node:assert/strict";
import { healthOf } from "./inspection.ts";
import type { Inspection } from "./inspection.ts";

function health(FailingStreak: number, codes: readonly number[], Retries?: number) {
  const Log = codes.map((ExitCode) => ({ ExitCode, Output: "" }));
  const State = { Health: { Status: "unhealthy", FailingStreak, Log } };
  return healthOf({ State, Config: { Healthcheck: { Retries } } } as unknown as Inspection);
}

Deno.test("a container is unhealthy because of its checks, and not because it was frozen", () => {
  assert.equal(health(0, [1, 0]), "healthy");
  assert.equal(health(2, [0, 1, 1]), "healthy");
  assert.equal(health(0, [1, 1]), "starting");
  assert.equal(health(3, [0, 1, 1, 1]), "unhealthy");
  assert.equal(health(3, [0, 1, 1, 1], 10), "healthy");
  assert.equal(health(1, [1], 1), "unhealthy");
});
