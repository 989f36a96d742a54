import assert from "node:assert/strict";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { lastLines, probe } from "./inspect_containers.ts";
import { giveTurn } from "@/src/base/abortable.ts";

const Networks = { closed: { IPAddress: "127.0.0.2" }, open: { IPAddress: "127.0.0.1" } };
const engine = { request: async () => Response.json({ NetworkSettings: { Networks } }) };
const ask = (Port: number) =>
  probe(
    engine as unknown as EngineApi,
    "web",
    { Service: "web", Port, Host: "localhost" },
    new AbortController().signal,
  );

Deno.test("the end of a log keeps its lines apart, and hides a secret of several lines", async () => {
  const Config = { Tty: true, Env: ["PASSWORD=first-half\nsecond-half"] };
  const request = async (_: string, path: string) =>
    path.includes("/logs")
      ? new Response("skipping\n\nfirst-half\nsecond-half\nno\nno\n")
      : Response.json({ Config });
  const text = await lastLines(
    { request } as unknown as EngineApi,
    "web",
    new AbortController().signal,
  );
  assert.equal(text, "skipping\n(hidden)\n(hidden)\nno");
});

Deno.test("the end of a log has whole lines, and none of fleet's own probes", async () => {
  const start = Array.from({ length: 30 }, (_, i) => `step ${i} of ${"the migration ".repeat(9)}`);
  const probes = [
    '10.0.0.1 - - [04/Jan/2027:10:00:00 +0000] "GET / HTTP/1.1" 500 21 "-" "fleet"',
    '10.0.0.1 - - [04/Jan/2027 10:00:01] "GET / HTTP/1.1" 500 -',
    '{"method":"GET","uri":"/","headers":{"User-Agent":["fleet"]},"status":500}',
  ];
  const log = [...start, "no table notes", ...probes].join("\n");
  const request = async (_: string, path: string) =>
    path.includes("/logs") ? new Response(log) : Response.json({ Config: { Tty: true } });
  const engine = { request } as unknown as EngineApi;
  const lines = (await lastLines(engine, "web", new AbortController().signal)).split("\n");
  assert.match(lines[0]!, /^step \d+ of/);
  assert.equal(lines.at(-1), "no table notes");
});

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
