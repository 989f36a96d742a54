import assert from "node:assert/strict";
import { silentLogger } from "@/src/base/log.ts";
import { until } from "@/tests/support/until.ts";
import { serveLoopback } from "./loopback.ts";

Deno.test("other users cannot hold connections to the registry, and root can", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const address = { hostname: "127.0.0.1", port: listener.addr.port };
  listener.close();
  let user = 0;
  const registry = await serveLoopback(
    address.port,
    () => new Response(),
    silentLogger,
    () => user,
  );
  const opened: Deno.Conn[] = [];
  const connect = async () => opened[opened.push(await Deno.connect(address)) - 1]!;
  const ask = async (connection: Deno.Conn) => {
    await connection.write(new TextEncoder().encode("GET /v2/ HTTP/1.1\r\nHost: r\r\n\r\n"));
    const buffer = new Uint8Array(1_000);
    await connection.read(buffer);
    return new TextDecoder().decode(buffer);
  };
  try {
    const engine = await connect();
    assert.match(await ask(engine), / 200 /);
    user = 1_000;
    let closed = 0;
    for (let i = 0; i < 40; i++) {
      void (await connect()).read(new Uint8Array(1)).catch(() => {}).then(() => closed++);
    }
    await until("all silent connections are closed", () => closed === 40, 20_000);
    assert.match(await ask(await connect()), / 403 /);
    assert.match(await ask(engine), / 200 /);
  } finally {
    for (const connection of opened) connection.close();
    await registry.close();
  }
});
