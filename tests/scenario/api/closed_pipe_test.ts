import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { FakeAgent, refusal } from "@/cli/testing/fake_agent.ts";

const MAIN = fileURLToPath(new URL("../../../main.ts", import.meta.url));

/** Runs the real command line with a standard output that nobody reads. */
async function exitCodeUnread({ host }: FakeAgent, ...args: string[]) {
  const signal = AbortSignal.timeout(60_000);
  const child = new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--no-check", MAIN, "--host", host, ...args],
    stdout: "piped",
    stderr: "null",
    signal,
  }).spawn();
  await child.stdout.cancel();
  const { code } = await child.status;
  assert.ok(!signal.aborted, "the command did not end by itself");
  return code;
}

const endless = (line: string) =>
  new Response(new ReadableStream({ start: (c) => c.enqueue(new TextEncoder().encode(line)) }));

Deno.test("a command finishes its work and reports a failure after its reader has left", async () => {
  await using agent = new FakeAgent(({ path }) =>
    path.endsWith("/c") ? refusal(409, "in use") : {}
  );
  assert.equal(await exitCodeUnread(agent, "secret", "rm", "a", "b", "c"), 1);
  assert.equal(agent.writes.length, 3);
  assert.equal(await exitCodeUnread(agent, "secret", "rm", "a", "b"), 0);
});

Deno.test("commands that follow a stream end when their reader has left", async () => {
  const service = {
    ID: "s1",
    Spec: { Name: "web", TaskTemplate: { ContainerSpec: { TTY: true } } },
  };
  await using agent = new FakeAgent(({ path }) =>
    /events|logs/.test(path) ? endless("{}\n") : service
  );
  assert.equal(await exitCodeUnread(agent, "events", "--format", "json"), 0);
  assert.equal(await exitCodeUnread(agent, "service", "logs", "-f", "--raw", "web"), 0);
});
