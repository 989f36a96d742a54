import assert from "node:assert/strict";
import { outputOf } from "./child_output.ts";

Deno.test("a program's status and the output of each pipe arrive whole", async () => {
  const args = ["-c", "head -c 300000 /dev/zero; echo no >&2; exit 3"];
  for (const [stderr, said] of [["piped", "no\n"], ["null", ""]] as const) {
    const output = await outputOf(
      new Deno.Command("sh", { args, stdout: "piped", stderr }).spawn(),
    );
    assert.deepEqual(
      [output.success, output.code, output.stdout.length, new TextDecoder().decode(output.stderr)],
      [false, 3, 300_000, said],
    );
  }
});

Deno.test("the programs that an agent runs leave no memory that V8 does not count", async () => {
  const runs = 100;
  const script = `
    import { runTool } from "${import.meta.resolve("../network/run_tool.ts")}";
    const result = { struct: Array(10).fill("usize") };
    const libc = Deno.dlopen("libc.so.6", { mallinfo2: { parameters: [], result } });
    const uncounted = () =>
      Number(new BigUint64Array(libc.symbols.mallinfo2().buffer)[7]) - Deno.memoryUsage().external;
    const run = () => runTool(["echo", "hello"], new AbortController().signal);
    await run();
    const before = uncounted();
    for (let i = 0; i < ${runs}; i++) await run();
    console.log(String(uncounted() - before));`;
  const { stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--no-config", script],
    stderr: "inherit",
  }).output();
  const bytes = parseInt(new TextDecoder().decode(stdout));
  assert.ok(bytes / runs < 50_000, `${bytes / runs} bytes for each run`);
});
