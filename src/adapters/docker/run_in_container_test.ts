import assert from "node:assert/strict";
import type { EngineApi } from "./engine.ts";
import { runInContainer } from "./run_in_container.ts";

const { signal } = new AbortController();

/** An engine whose command writes `output`. Each inspect request returns the next of `states`. */
function engineWith(output: BodyInit, states: { Running: boolean; ExitCode: number | null }[]) {
  const engine: EngineApi = {
    socket: "/engine.sock",
    version: () => Promise.resolve("1.44"),
    request: (_method, path) =>
      Promise.resolve(
        path.endsWith("/start")
          ? new Response(output)
          : Response.json(path.endsWith("/json") ? states.shift() : { Id: "e" }),
      ),
  };
  return engine;
}

Deno.test("a command's exit code is known although the engine reports it after the output's end", async () => {
  const engine = engineWith("done", [
    { Running: true, ExitCode: null },
    { Running: false, ExitCode: 0 },
  ]);
  const result = await runInContainer(engine, "c", { command: ["true"] }, signal);
  assert.deepEqual(result, { code: 0, output: "done" });
});

Deno.test("the end of a long output has no part of the engine's headers", async () => {
  // The output is sized so that its last 8,192 characters would begin in the middle of the second
  // frame header, unless the headers are removed first.
  const header = "\x01\0\0\0\0\0\x1f\x20";
  const text = `${header}${"a".repeat(10)}${header}${"b".repeat(8_189)}`;
  const engine = engineWith(text, [{ Running: false, ExitCode: 1 }]);
  const { output } = await runInContainer(engine, "c", { command: ["false"] }, signal);
  assert.equal(output, `aaa${"b".repeat(8_189)}`);
});
