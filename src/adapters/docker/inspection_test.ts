import assert from "node:assert/strict";
import { noteFreeze } from "./freeze_times.ts";
import { healthOf, type Inspection } from "./inspection.ts";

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

Deno.test("checks that have failed during a long freeze do not make a container unhealthy", () => {
  const times = [100_000, 200_000];
  noteFreeze("frozen", () => times.shift()!)();
  const at = (seconds: number) => new Date(seconds * 1_000).toISOString();
  const afterFailures = (...starts: number[]) => {
    const Log = [0, ...starts].map((start) => ({
      Start: at(start),
      End: at(start + 30),
      ExitCode: start === 0 ? 0 : -1,
    }));
    const State = { Health: { Status: "unhealthy", FailingStreak: starts.length, Log } };
    const Config = { Healthcheck: { Retries: 2 } };
    return healthOf({ Id: "frozen", State, Config } as unknown as Inspection);
  };
  assert.equal(afterFailures(110, 150), "healthy");
  assert.equal(afterFailures(110, 150, 210), "healthy");
  assert.equal(afterFailures(110, 150, 210, 250), "unhealthy");
  assert.equal(afterFailures(195, 230), "unhealthy");
});
