import assert from "node:assert/strict";
import { reportCommit } from "./commit_status.ts";

Deno.test("a new leader may report to GitLab again that a commit waits", async () => {
  const states: string[] = [];
  await using server = Deno.serve(
    { port: 0, hostname: "127.0.0.1", onListen() {} },
    async (request) => {
      const { state } = await request.json() as { state: string };
      // Reject a repeated state, as GitLab does ("Cannot transition status via :enqueue from
      // :pending").
      if (state === states.at(-1)) return new Response(null, { status: 400 });
      states.push(state);
      return new Response(null, { status: 201 });
    },
  );
  const URL = `http://127.0.0.1:${server.addr.port}/ann/home`;
  const spec = { Name: "home", URL, EveryMs: 60_000, Report: "gitlab" } as const;
  const report = (state: "pending" | "success") =>
    reportCommit(spec, "token", "c1", { state, text: "" });
  await report("pending");
  await report("pending");
  await report("success");
  assert.deepEqual(states, ["pending", "success"]);
  await assert.rejects(report("success"), /answers 400/);
});
