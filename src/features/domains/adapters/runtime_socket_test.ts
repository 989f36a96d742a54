import assert from "node:assert/strict";
import { closeSync, openSync } from "node:fs";
import { ask } from "./runtime_socket.ts";

Deno.test("a proxy whose socket has a long path can be reached", async () => {
  const top = await Deno.makeTempDir();
  const folder = `${top}/${"long-".repeat(30)}`;
  await Deno.mkdir(folder);
  const place = openSync(folder, "r");
  const listener = Deno.listen({ transport: "unix", path: `/proc/self/fd/${place}/ctl` });
  const answer = (async () => {
    using connection = await listener.accept();
    const buffer = new Uint8Array(100);
    const length = await connection.read(buffer);
    const asked = new TextDecoder().decode(buffer.subarray(0, length ?? 0));
    await connection.write(new TextEncoder().encode(`You said: ${asked}`));
  })();
  try {
    assert.equal(await ask(folder, "show info"), "You said: show info\n");
    await answer;
  } finally {
    listener.close();
    closeSync(place);
    await Deno.remove(top, { recursive: true });
  }
});
