import assert from "node:assert/strict";
import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { probe } from "./own_containers.ts";
import { giveTurn } from "../../../base/abortable.ts";

const Networks = { closed: { IPAddress: "127.0.0.2" }, open: { IPAddress: "127.0.0.1" } };
const engine = { request: async () => Response.json({ NetworkSettings: { Networks } }) };
const ask = (Port: number) =>
  probe(
    engine as unknown as EngineApi,
    "web",
    { Service: "web", Port, Host: "localhost" },
    new AbortController().signal,
  );

Deno.test("a probe tells a status that comes in pieces from another protocol and a closed port", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  for (const [pieces, status] of [[["HTTP/1.1 ", "500\r\n"], 500], [["-ERR"], 0]] as const) {
    const answer = ask(listener.addr.port);
    const connection = await listener.accept();
    await connection.read(new Uint8Array(1_000));
    for (const piece of pieces) {
      await connection.write(new TextEncoder().encode(piece));
      await giveTurn();
    }
    connection.close();
    assert.equal(await answer, status);
  }
  const { port } = listener.addr;
  listener.close();
  assert.equal(await ask(port), null);
});
