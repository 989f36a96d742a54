import assert from "node:assert/strict";
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { connect, ConnectError } from "./client.ts";

/**
 * Runs `body` with a server on a unix socket. As soon as the first bytes of a request arrive, the
 * server replies with the next entry of `answers`.
 */
async function withServer(
  answers: readonly string[],
  body: (host: string, seen: readonly string[]) => Promise<void>,
): Promise<void> {
  const folder = await Deno.makeTempDir();
  const path = `${folder}/agent.sock`;
  const listener = Deno.listen({ transport: "unix", path });
  const seen: string[] = [];
  const serving = (async () => {
    for (const answer of answers) {
      using connection = await listener.accept();
      const buffer = new Uint8Array(4096);
      const count = await connection.read(buffer) ?? 0;
      seen.push(new TextDecoder().decode(buffer.subarray(0, count)));
      await connection.write(new TextEncoder().encode(answer));
    }
  })();
  try {
    await body(`unix://${path}`, seen);
    await serving;
  } finally {
    listener.close();
    await Deno.remove(folder, { recursive: true });
  }
}

const OK = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 4\r\n\r\ntrue";

Deno.test("text from a user is encoded into the request's path, and cannot add a header", async () => {
  await withServer([OK, OK, OK], async (host, seen) => {
    const client = connect(host);
    await client.get("/nodes", { query: { filters: '{"a b":1}', none: undefined } });
    await client.get("/services/a b\r\nX: y");
    await client.get("/services/ä/../x");
    client.close();
    assert.deepEqual(seen.map((text) => text.split("\r\n")[0]!.replace("http://127.0.0.1", "")), [
      "GET /nodes?filters=%7B%22a+b%22%3A1%7D HTTP/1.1",
      "GET /services/a%20bX:%20y HTTP/1.1",
      "GET /services/x HTTP/1.1",
    ]);
  });
});

Deno.test("the error for a connection that ends early names the agent, and warns if a change may have been made", async () => {
  const cut = "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf";
  await withServer([cut, cut, ""], async (host) => {
    const client = connect(host);
    const failure = (act: Promise<unknown>) => act.then(() => assert.fail(), (error) => error);
    const read = await failure(client.get("/nodes"));
    assert(read instanceof ConnectError);
    assert.equal(
      read.message,
      `the connection to the agent at ${host} failed: the connection ended before the answer did`,
    );
    assert.match((await failure(client.post("/x", { body: {} }))).message, /may have been made/);
    assert((await failure(client.get("/nodes"))) instanceof ConnectError);
    client.close();
  });
});

Deno.test("the refusal of an agent that does not read the body is shown", async () => {
  const refusal = '{"message":"too long"}';
  const answer = `HTTP/1.1 413 Too Long\r\nContent-Length: ${refusal.length}\r\n\r\n${refusal}`;
  await withServer([answer], async (host) => {
    const client = connect(host);
    const body = "x".repeat(8_000_000);
    await assert.rejects(client.post("/x", { body }), { message: "too long", status: 413 });
    client.close();
  });
});

Deno.test("a canceled request ends with the reason", async () => {
  const client = connect("unix:///nonexistent/agent.sock");
  const signal = AbortSignal.abort(new Error("enough"));
  await assert.rejects(client.get("/nodes", { signal }), { message: "enough" });
  client.close();
});

Deno.test("a stream gives its bytes as they arrive, and an abort closes its connection", async () => {
  const { promise: closed, resolve: cancel } = Promise.withResolvers<void>();
  await using agent = new FakeAgent(() =>
    new Response(new ReadableStream({ start: (out) => out.enqueue(Uint8Array.of(7)), cancel }))
  );
  const controller = new AbortController();
  const body = await connect(agent.host).stream("/events", { signal: controller.signal });
  const pieces = body[Symbol.asyncIterator]();
  assert.deepEqual((await pieces.next()).value, Uint8Array.of(7));
  const next = pieces.next();
  controller.abort(new Error("enough"));
  await assert.rejects(next, { message: "enough" });
  await closed;
});
