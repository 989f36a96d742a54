import assert from "node:assert/strict";
import type { Duplex } from "@/src/base/duplex.ts";
import { relay, relayStream } from "./relay.ts";

/** A source of `total` bytes (0, 1, …, 250, 0, …). Each read returns at most `most` bytes. */
function source(total: number, most: number) {
  let at = 0;
  return {
    read(buffer: Uint8Array): Promise<number | null> {
      const count = Math.min(buffer.length, most, total - at);
      for (let i = 0; i < count; i++) buffer[i] = at++ % 251;
      return Promise.resolve(count === 0 ? null : count);
    },
  };
}

function assertInOrder(pieces: readonly Uint8Array[], total: number): void {
  let at = 0;
  for (const piece of pieces) {
    for (const byte of piece) if (byte !== at++ % 251) assert.fail(`wrong byte ${at - 1}`);
  }
  assert.equal(at, total);
}

Deno.test("bytes that arrive during a write are passed on in one piece, in order", async () => {
  const written: Uint8Array[] = [];
  const total = 1_500_000;
  await relay(source(total, 16_384), async (bytes) => {
    // Let other promises run, so that more bytes arrive during this write.
    for (let turn = 0; turn < 20; turn++) await Promise.resolve();
    written.push(bytes.slice());
  });
  assertInOrder(written, total);
  assert(written.length < total / 16_384 / 3, `${written.length} writes`);
});

Deno.test("the failure of either side ends a relay", async () => {
  const refuse = () => Promise.reject(new Error("nobody reads"));
  await assert.rejects(relay(source(1e9, 16_384), refuse), /nobody reads/);
  const broken = { read: () => Promise.reject(new Error("cut")) };
  await assert.rejects(relay(broken, () => Promise.resolve()), /cut/);
});

Deno.test("a program's output arrives whole, with its end", async () => {
  const total = 1_200_000;
  const { read } = source(total, 30_000);
  const output = new ReadableStream({
    type: "bytes",
    async pull(controller) {
      const bytes = new Uint8Array(30_000);
      const count = await read(bytes);
      if (count === null) controller.close();
      else controller.enqueue(bytes.subarray(0, count));
      if (count === null) controller.byobRequest?.respond(0);
    },
  });
  const written: Uint8Array[] = [];
  let ended = 0;
  const to = {
    async write(bytes: Uint8Array) {
      await Promise.resolve();
      written.push(bytes.slice(0, 20_000));
      return Math.min(bytes.length, 20_000);
    },
    closeWrite: () => Promise.resolve(void ended++),
  } as unknown as Duplex;
  await relayStream(output, to);
  assertInOrder(written, total);
  assert.equal(ended, 1);
});

Deno.test("a program's output is closed when the connection fails", async () => {
  let isClosed = false;
  const output = new ReadableStream({
    type: "bytes",
    pull: (controller) => controller.enqueue(new Uint8Array(10)),
    cancel: () => void (isClosed = true),
  });
  const to = { write: () => Promise.reject(new Error("cut")) } as unknown as Duplex;
  await assert.rejects(relayStream(output, to), /cut/);
  assert(isClosed);
});
