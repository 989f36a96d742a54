/** Tests against fake 0.1 nodes and managers, which send the same messages as fleet 0.1. */
import assert from "node:assert/strict";
import { writeAll } from "../../base/duplex.ts";
import { readAnswer, textOf } from "../../base/http/answer.ts";
import { runInTerminal, type TerminalInput } from "../../base/http/exec.ts";
import type { ExchangeMessage } from "../../model/calls/exchange.ts";
import type { BulkStream } from "../bulk_streams.ts";
import type { RpcStream } from "../../model/calls/rpc.ts";
import { CONTAINER, ExchangeWorld } from "@/tests/support/exchange_world.ts";
import { terminalEngine } from "@/tests/support/terminal_engine.ts";
import { needing } from "@/tests/support/needs.ts";

const { test } = needing("openssl");

const never = () => new AbortController().signal;
const encode = (text: string) => new TextEncoder().encode(text);
const decode = (bytes: unknown) => new TextDecoder().decode(bytes as Uint8Array);
const UPGRADE = [["upgrade", "tcp"]] as const;

/**
 * A fake 0.1 node. If a request has the `exchange` field, the node echoes all bytes that it
 * receives. Otherwise it responds with the request's path.
 */
async function oldNode(
  { path, exchange }: ExchangeMessage,
  openStream: () => Promise<BulkStream>,
): Promise<void> {
  const { stream, release } = await openStream();
  if (exchange) {
    await stream.send({ started: true });
    await stream.send(encode(`HTTP/1.1 101 UPGRADED\r\n\r\n${exchange.method} ${path}: `));
    for await (const bytes of stream) await stream.send(bytes);
  } else if (/^(logs|json|top|stats|health)(\?|$)/.test(path)) {
    await stream.send({ status: 200, contentType: "text/plain" });
    await stream.send({ data: btoa("the answer to ") });
    await stream.send({ data: btoa(path) });
  } else return stream.cancel("nothing that a node answers", "forbidden");
  await stream.end();
  release();
}

test("managers work with a node of 0.1: reads, requests about the node, connections", async () => {
  await using world = await ExchangeWorld.start(terminalEngine);
  world.node = { serve: oldNode };
  for (const from of [world.leader, world.follower]) {
    const read = async (request: { path: string; taskId?: string; nodeId?: string }) =>
      await textOf(await readAnswer(await world.open(request, { from }), never()), 1_000);
    assert.equal(await read({ path: "logs?stdout=1" }), "the answer to logs?stdout=1");
    const about = { taskId: "", nodeId: "wrk1", path: "health" };
    assert.equal(await read(about), "the answer to health");

    const request = { method: "POST", path: "attach?stream=1", headers: UPGRADE };
    const attached = await world.open(request, { from });
    await writeAll(attached, encode("typed"));
    await attached.closeWrite();
    const answer = await readAnswer(attached, never());
    assert.equal(await textOf(answer, 1_000), "POST attach?stream=1: typed");
  }
});

test("managers of 0.1 work with this version's nodes and leader", async () => {
  await using world = await ExchangeWorld.start(terminalEngine);
  const ask = async (question: object) => {
    const target = { addr: world.address, nodeId: "mgr1" };
    return (await world.managerSide.open(target, "tasks.ask", question, never())).stream;
  };
  for (
    const [question, expected] of [
      [{ taskId: "t1", path: "logs?stdout=1" }, "hello"],
      [{ taskId: "", nodeId: "wrk1", path: "health" }, "the node's health"],
    ] as const
  ) {
    const stream = await ask(question);
    await stream.end();
    const [head, ...pieces] = await Array.fromAsync(stream) as [{ status: number }, ...unknown[]];
    assert.equal(head.status, 200);
    assert.equal(pieces.map((piece) => atob((piece as { data: string }).data)).join(""), expected);
  }

  const terminal = await ask({ taskId: "t1", path: "exec?command=sh" });
  await terminal.send({ columns: 80, rows: 25 });
  await terminal.send({ data: btoa("typed") });
  assert.equal(await shown(terminal, (piece) => atob((piece as { data: string }).data)), "> typed");
  assert(world.requests.some((line) => line.endsWith("/resize?h=25&w=80")));

  const exchange = { method: "POST", headers: UPGRADE };
  const attached = await ask({ taskId: "t1", path: "attach", exchange });
  await attached.send(encode("typed"));
  const text = await shown(attached, decode);
  assert.match(text, /^HTTP\/1.1 101 UPGRADED\r\n[^]*\r\n\r\n> typed$/);
  assert(world.requests.includes(`POST /containers/${CONTAINER}/attach`));
});

/**
 * Skips the first message, then joins the text of the following messages until the joined text ends
 * in "typed".
 */
async function shown(stream: RpcStream, textOfPiece: (piece: unknown) => string): Promise<string> {
  const messages = stream[Symbol.asyncIterator]();
  await messages.next();
  let text = "";
  while (!text.endsWith("typed")) {
    const { done, value } = await messages.next();
    assert(!done, `the stream ended after ${text}`);
    text += textOfPiece(value);
  }
  stream.cancel();
  return text;
}

test("the dashboard's terminal passes output, typed input and the window's size", async () => {
  await using world = await ExchangeWorld.start(terminalEngine);
  const input = async function* (): AsyncGenerator<TerminalInput> {
    yield { columns: 99, rows: 33 };
    yield { data: encode("typed") };
    await new Promise<never>(() => {});
  };
  const reader = new AbortController();
  const output = await runInTerminal(
    (method, path, headers) => world.open({ method, path, headers }, { signal: reader.signal }),
    "sh -l",
    input(),
    reader.signal,
  );
  let text = "";
  for await (const bytes of output) {
    text += decode(bytes);
    if (text.endsWith("typed")) break;
  }
  assert.equal(text, "> typed");
  assert(world.requests.some((line) => line.endsWith("/resize?h=33&w=99")));
});
