import assert from "node:assert/strict";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import { runCommands } from "./container_commands.ts";

/** Runs a backup's command in a container that is thawed after it was seen as paused once. */
function runWhilePaused(pausedByPeople: string[]): Promise<number> {
  let Status = "paused";
  const answer = (path: string): unknown => {
    if (path.startsWith("/containers/json")) {
      return [{ Id: "db", Labels: { "io.fleet.backup.before": "dump" } }];
    }
    if (path === "/containers/db/json") {
      const State = { Status };
      if (pausedByPeople.length === 0) Status = "running";
      return { State };
    }
    if (Status === "paused") throw new EngineError(409, "Container db is paused");
    return { Id: "exec", ExitCode: 0 };
  };
  const request = (_method: string, path: string) => Promise.try(() => Response.json(answer(path)));
  const host = {
    engine: { request } as EngineApi,
    pausedByPeople: () => Promise.resolve(pausedByPeople),
  };
  return runCommands(host, ["db"], "before", { services: {} }, new AbortController().signal);
}

Deno.test("a backup's command waits for the pause of a copy, but not for a person's", async () => {
  assert.equal(await runWhilePaused([]), 1);
  await assert.rejects(runWhilePaused(["db"]), /is paused/);
});
