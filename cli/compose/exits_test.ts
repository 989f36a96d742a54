import assert from "node:assert/strict";
import type { Container } from "./containers.ts";
import { Exits } from "./exits.ts";

Deno.test("a container that runs again has the exit code of its last run", () => {
  const codes = [{ Err: "failed", ExitCode: 7 }, {}, { Err: "without a code" }].map((end) => {
    const task = { ID: "t", Status: { State: "running", Restarts: { Count: 1, ...end } } };
    return new Exits(0).take([{ task, state: "running", exitCode: 0 } as Container])[0]!.code;
  });
  assert.deepEqual(codes, [7, 0, undefined]);
});
