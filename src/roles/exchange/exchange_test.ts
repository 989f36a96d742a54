import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { close, type Duplex, writeAll } from "../../base/duplex.ts";
import { readAnswer, textOf } from "../../base/http/answer.ts";
import { CONTAINER, type EngineRequest, ExchangeWorld } from "@/tests/support/exchange_world.ts";
import { eventually } from "../../adapters/rpc/test_support.ts";
import { WINDOW_BYTES } from "./resumable_duplex.ts";
import { openThroughLeader } from "./routes.ts";
import { needing } from "@/tests/support/needs.ts";

const { test } = needing("openssl");

const MIB = 1024 * 1024;
/** How much memory a transfer may hold, with the flow-control windows of all its parties. */
const MAX_MEMORY_BYTES = 96 * MIB;
const never = () => new AbortController().signal;
const encode = (text: string) => new TextEncoder().encode(text);

/** Bytes whose content depends on their position, so that a lost or repeated byte is detected. */
const PATTERN = new Uint8Array(MIB + 251).map((_, at) => at % 251);
const patternAt = (position: number, length: number) =>
  PATTERN.subarray(position % 251, position % 251 + length);

function assertPattern(bytes: Uint8Array, position: number): void {
  const same = Buffer.from(bytes).equals(patternAt(position, bytes.length));
  assert(same, `wrong bytes after ${position}`);
}

/** Sends a response with `size` bytes of the pattern. Calls `sent` with the running byte count. */
async function sendPattern(to: Duplex, size: number, sent: (count: number) => void) {
  await writeAll(to, encode(`HTTP/1.1 200 OK\r\ncontent-length: ${size}\r\n\r\n`));
  for (let at = 0; at < size;) {
    const piece = patternAt(at, Math.min(64 * 1024, size - at));
    await writeAll(to, piece);
    at += piece.length;
    sent(at);
  }
  close(to);
}

const hello = async ({ connection }: Pick<EngineRequest, "connection">) => {
  await writeAll(connection, encode("HTTP/1.1 200 OK\r\ncontent-type: x/y\r\n\r\nhello"));
  await connection.closeWrite();
};

test("a request reaches the engine of the task's node from any manager", async () => {
  await using world = await ExchangeWorld.start(hello);
  for (const from of [world.leader, world.follower]) {
    const answer = await readAnswer(await world.open({ path: "logs?stdout=1" }, { from }), never());
    assert.deepEqual([answer.status, answer.contentType], [200, "x/y"]);
    assert.equal(await textOf(answer, 100), "hello");
    const own = await world.open({ taskId: "", nodeId: "wrk1", path: "health" }, { from });
    assert.equal(await textOf(await readAnswer(own, never()), 100), "the node's health");
  }
  const line = `GET /containers/${CONTAINER}/logs?stdout=1`;
  assert.deepEqual(world.requests, [line, line]);
});

/** Reads a response whose body is the pattern. Calls `look` after each chunk. */
async function readPattern(connection: Duplex, look: (read: number) => void): Promise<number> {
  const answer = await readAnswer(connection, never());
  let read = 0;
  for await (const piece of answer.body) {
    assertPattern(piece, read);
    read += piece.length;
    look(read);
  }
  return read;
}

test("a gibibyte passes with little memory, because the engine waits for the reader", async () => {
  const size = 1024 * MIB;
  let sent = 0;
  await using world = await ExchangeWorld.start(({ connection }) =>
    sendPattern(connection, size, (count) => sent = count)
  );
  const inUse = ({ heapUsed, external } = Deno.memoryUsage()) => heapUsed + external;
  const before = inUse();
  let [ahead, memory] = [0, Infinity];
  const connection = await world.open({ path: "export" }, { from: world.leader });
  const read = await readPattern(connection, (count) => {
    ahead = Math.max(ahead, sent - count);
    // The lowest reading shows what is held. The others include garbage, whose amount depends on
    // the tests that ran before.
    if (count > size / 2) memory = Math.min(memory, inUse() - before);
  });
  assert.equal(read, size);
  assert(ahead <= 2 * WINDOW_BYTES, `the engine was ${ahead} bytes ahead`);
  assert(memory < MAX_MEMORY_BYTES, `${memory / MIB} MiB of memory`);
});

test("a reader that stops reading stops the engine", async () => {
  let sent = 0;
  await using world = await ExchangeWorld.start(({ connection }) =>
    sendPattern(connection, 64 * MIB, (count) => sent = count)
  );
  const connection = await world.open({ path: "export" });
  await eventually("the window is full", () => sent >= WINDOW_BYTES);
  // Other requests still get through on the same connections. Their responses prove that all
  // earlier messages have arrived.
  for (let i = 0; i < 10; i++) {
    const own = await world.open({ taskId: "", nodeId: "wrk1", path: "health" });
    await textOf(await readAnswer(own, never()), 100);
  }
  assert(sent <= 2 * WINDOW_BYTES, `${sent} bytes without a reader`);
  assert.equal(await readPattern(connection, () => {}), 64 * MIB);
});

test("a transfer goes on after its connections broke half-way, in both directions", async () => {
  const size = 48 * MIB;
  const cuts = [size / 4, size / 2, size / 2 + 1];
  let received = 0;
  await using world = await ExchangeWorld.start(async ({ line, rest, connection }) => {
    if (line.startsWith("GET")) return await sendPattern(connection, size, () => {});
    const buffer = new Uint8Array(MIB);
    buffer.set(rest);
    for (let count: number | null = rest.length; count !== null && received < size;) {
      assertPattern(buffer.subarray(0, count), received);
      received += count;
      if (received < size) count = await connection.read(buffer);
    }
    await hello({ connection });
  });
  const cutAt = (left: number[]) => (position: number) => {
    if (left[0] === undefined || position < left[0]) return;
    left.shift();
    world.cut();
  };
  const download = await world.open({ path: "export" });
  assert.equal(await readPattern(download, cutAt([...cuts])), size);

  const headers = [["content-length", `${size}`]] as const;
  const upload = await world.open({ method: "PUT", path: "archive?path=/", headers });
  const cut = cutAt([...cuts]);
  for (let at = 0; at < size;) {
    const piece = patternAt(at, Math.min(MIB, size - at));
    await writeAll(upload, piece);
    cut(at += piece.length);
  }
  assert.equal(await textOf(await readAnswer(upload, never()), 100), "hello");
  assert.equal(received, size);
  assert.equal(world.requests.length, 2, "the engine got each request once");
  assert(world.told.some(({ path }) => path === "resume"));
});

test("a manager that leaves ends a silent request at the engine", async () => {
  const ended = Promise.withResolvers<void>();
  await using world = await ExchangeWorld.start(async ({ connection }) => {
    await writeAll(connection, encode("HTTP/1.1 200 OK\r\n\r\n"));
    while (await connection.read(new Uint8Array(1)).catch(() => null) !== null);
    ended.resolve();
  });
  const reader = new AbortController();
  const connection = await world.open({ path: "logs?follow=1" }, { signal: reader.signal });
  await readAnswer(connection, reader.signal);
  reader.abort(new Error("the client has gone"));
  await ended.promise;
});

test("a node refuses everything that is not on the list, and commands of other containers", async () => {
  const exec = "e".repeat(64);
  await using world = await ExchangeWorld.start(async ({ connection }) => {
    const json = JSON.stringify({ ContainerID: "d".repeat(64) });
    await writeAll(connection, encode(`HTTP/1.1 200 OK\r\n\r\n${json}`));
    await connection.closeWrite();
  });
  for (
    const [method, path] of [
      ["DELETE", ""],
      ["POST", "stop"],
      ["POST", "json"],
      ["GET", "../../images/json"],
      ["GET", "json?a=b HTTP/1.1\r\n\r\nDELETE /"],
      ["PUT", "archive?path=/ HTTP/1.1"],
      ["POST", `exec/${exec.slice(1)}/start`],
      ["POST", `exec/${exec}/stop`],
      ["POST", "exec/start"],
    ] as const
  ) {
    const refused = world.open({ method, path });
    await assert.rejects(refused, { kind: "forbidden" }, `${method} ${path}`);
  }
  const headers = [["content-type", "a\r\nx: y"]] as const;
  await assert.rejects(world.open({ path: "json", headers }), { kind: "forbidden" });
  assert.deepEqual(world.requests, []);
  const start = world.open({ method: "POST", path: `exec/${exec}/start` });
  await assert.rejects(start, /No such exec instance/);
  assert.deepEqual(world.requests, [`GET /exec/${exec}/json`]);
  await assert.rejects(world.open({ taskId: "t2", path: "json" }), /task t2 not found/);
});

test("an exchange can only be continued with its id and its task", async () => {
  await using world = await ExchangeWorld.start(({ connection }) =>
    sendPattern(connection, MIB, () => {})
  );
  const connection = await world.open({ path: "export" });
  const { id } = world.told[0]!;
  for (const stolen of [{ taskId: "", nodeId: "wrk1", id: id! }, { taskId: "t1", id: "guessed" }]) {
    const message = { ...stolen, path: "resume", received: 0 };
    const { stream, release } = await openThroughLeader(
      world.follower,
      world.managerSide,
      message,
      never(),
    );
    await assert.rejects(stream[Symbol.asyncIterator]().next(), /this exchange has ended/);
    release();
  }
  assert.equal(await readPattern(connection, () => {}), MIB);
});
