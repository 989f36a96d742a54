import assert from "node:assert/strict";
import { Channels } from "./channels.ts";

/**
 * Calls `use` with channels to two fake shells. `shells` holds the shells' ends of the connections,
 * which the test controls.
 */
async function withShells(
  use: (channels: Channels, shells: readonly Deno.UnixConn[]) => Promise<void>,
): Promise<void> {
  const folder = await Deno.makeTempDir();
  const path = `${folder}/shell`;
  const listener = Deno.listen({ transport: "unix", path });
  const channels = new Channels("vm1");
  const shells: Deno.UnixConn[] = [];
  try {
    for (let i = 0; i < 2; i++) {
      channels.add(await Deno.connect({ transport: "unix", path }));
      shells.push(await listener.accept());
    }
    await use(channels, shells);
  } finally {
    channels.close();
    for (const shell of shells) shell.close();
    listener.close();
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("a script waits until a shell is free", async () => {
  await withShells(async (channels, [first, second]) => {
    const runs = ["a", "b", "c"].map((script) => channels.run(script, 60_000));
    // The second shell answers two scripts while the first shell is still busy with one.
    for (const shell of [second!, second!, first!]) {
      const request = new Uint8Array(100);
      const length = await shell.read(request);
      const script = new TextDecoder().decode(request.subarray(0, length!)).trim();
      await shell.write(new TextEncoder().encode(`3:${script}:${btoa("err")}\n`));
    }
    const outputs = ["a", "b", "c"].map((stdout) => ({ code: 3, stdout, stderr: "err" }));
    assert.deepEqual(await Promise.all(runs), outputs);
  });
});

Deno.test("scripts fail instead of waiting for ever once no shell is left", async () => {
  await withShells(async (channels) => {
    const runs = ["a", "b", "c"].map((script) => channels.run(script, 5));
    const reasons = (await Promise.allSettled(runs)).map((run) =>
      run.status === "rejected" ? run.reason.message : run.value
    );
    const none = "vm1: no shell is left: the machine is off, or earlier scripts did not end";
    const late = "vm1: no answer within 0.005 s";
    assert.deepEqual(reasons, [`${late}: a`, `${late}: b`, none]);
    await assert.rejects(channels.run("d", 5), { message: none });
  });
});

Deno.test("the error says that the machine has ended", async () => {
  await withShells(async (channels, shells) => {
    const run = channels.run("a", 60_000);
    for (const shell of shells) await shell.closeWrite();
    await assert.rejects(run, { message: "vm1: the machine has ended: a" });
  });
});
