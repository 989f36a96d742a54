import assert from "node:assert/strict";

const SCRIPT = `
const { guardRejections } = await import(Deno.args[0]);
const logger = { log: (level, text, more) => console.log(level, text, more?.error ?? "") };
let fault;
logger.faults = { note: (kind) => fault = kind };
if (Deno.args[1] === "guarded") guardRejections(logger);
for (let i = 0; i < 1000; i++) void Promise.reject(new Error("too many connections"));
setTimeout(() => console.log("alive", fault), 20);
`;

async function run(how: string): Promise<{ code: number; lines: string[] }> {
  const guard = new URL("./last_guard.ts", import.meta.url).href;
  const file = await Deno.makeTempFile({ suffix: ".js" });
  try {
    await Deno.writeTextFile(file, SCRIPT);
    const { code, stdout } = await new Deno.Command(Deno.execPath(), {
      args: ["run", "-A", "--no-config", "--no-lock", "--quiet", file, guard, how],
      stderr: "null",
    }).output();
    return { code, lines: new TextDecoder().decode(stdout).trim().split("\n").filter(Boolean) };
  } finally {
    await Deno.remove(file);
  }
}

Deno.test("an unhandled promise rejection is logged and does not end the process", async () => {
  const { code, lines } = await run("guarded");
  assert.equal(code, 0);
  assert.equal(lines.length, 11, "ten of a thousand are told");
  assert.match(lines[0] ?? "", /^error an unhandled failure.* too many connections$/);
  assert.equal(lines.at(-1), "alive agent-bug");
  assert.deepEqual(await run("unguarded"), { code: 1, lines: [] }, "the test can fail");
});
