import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeAll } from "@/src/base/duplex.ts";
import { silentLogger } from "@/src/base/log.ts";
import { serveLoopback } from "./loopback.ts";
import { needing } from "@/tests/support/needs.ts";

const encoder = new TextEncoder();
const MIB = 1024 * 1024;
const HEAD = "PATCH /v2/ HTTP/1.1\r\nHost: r\r\nTransfer-Encoding: chunked\r\n\r\n";
/** These tests need root, because the registry refuses all other users. */
const { test } = needing("root");

async function served(answer: (request: Request) => Response | Promise<Response>) {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr;
  listener.close();
  const registry = await serveLoopback(port, answer, silentLogger);
  return { port, registry, [Symbol.asyncDispose]: () => registry.close() };
}

/** Returns `bytes` bytes of body data in HTTP chunked encoding, 16 KiB per chunk. */
const chunks = (bytes: number) =>
  encoder.encode(`4000\r\n${"x".repeat(0x4000)}\r\n`.repeat(bytes / 0x4000));

test("an upload in chunks is not read faster than it is stored", async () => {
  let [sent, stored] = [0, 0];
  const enough = Promise.withResolvers<number>();
  await using given = await served(async ({ body }) => {
    for await (const piece of body!) {
      stored += piece.length;
      if (stored >= 32 * MIB) break;
      // Wait for the file system, as a real upload would when it writes to a file. The delay lets
      // the sender get ahead of the receiver.
      await Deno.stat("/");
    }
    enough.resolve(sent - stored);
    return new Response(null, { status: 202 });
  });
  using client = await Deno.connect({ hostname: "127.0.0.1", port: given.port });
  await writeAll(client, encoder.encode(HEAD));
  for (const part = chunks(MIB); stored < 32 * MIB; sent += MIB) {
    await writeAll(client, part).catch(() => {});
  }
  // The 48 MiB limit below allows for the several MiB that the kernel's socket buffers hold.
  const waiting = await enough.promise;
  assert.ok(waiting < 48 * MIB, `${waiting} bytes wait in buffers`);
});

test("a refusal in the middle of an upload reaches the client", async () => {
  await using given = await served(async ({ body }) => {
    for await (const _piece of body!) break;
    return new Response("the disk is full", { status: 409 });
  });
  const body = new Blob([new Uint8Array(16 * MIB)]).stream();
  const response = await fetch(`http://127.0.0.1:${given.port}/v2/`, { method: "PATCH", body });
  assert.deepEqual([response.status, await response.text()], [409, "the disk is full"]);
});

test("an upload that breaks off fails, and aborts its request", async () => {
  const begun = Promise.withResolvers<Request>();
  await using given = await served((request) => {
    begun.resolve(request);
    return new Promise<Response>(() => {});
  });
  const client = await Deno.connect({ hostname: "127.0.0.1", port: given.port });
  await writeAll(client, encoder.encode(`${HEAD}1\r\nx\r\n`));
  const request = await begun.promise;
  const aborted = new Promise((resolve) => request.signal.addEventListener("abort", resolve));
  client.close();
  await assert.rejects(request.arrayBuffer());
  await aborted;
});

test("a download that the client gives up is cancelled", async () => {
  for (const ofBytes of [false, true]) {
    const cancelled = Promise.withResolvers<void>();
    const source = {
      pull: (controller: { enqueue(chunk: Uint8Array<ArrayBuffer>): void }) =>
        controller.enqueue(new Uint8Array(MIB)),
      cancel: () => cancelled.resolve(),
    };
    const endless = ofBytes
      ? new ReadableStream({ ...source, type: "bytes" })
      : new ReadableStream<Uint8Array>(source);
    await using given = await served(() => new Response(endless));
    await (await fetch(`http://127.0.0.1:${given.port}/v2/`)).body!.cancel();
    await cancelled.promise;
  }
});

test(
  "a download that is larger than the server's buffer arrives unchanged",
  async () => {
    const sent = randomBytes(9 * MIB + 1);
    const body = new ReadableStream({
      type: "bytes",
      start(controller) {
        controller.enqueue(new Uint8Array(sent));
        controller.close();
      },
    });
    await using given = await served(() => new Response(body));
    assert(sent.equals(await (await fetch(`http://127.0.0.1:${given.port}/v2/`)).bytes()));
  },
);

test("a port that is in use is reported as the registry's problem", async () => {
  await using given = await served(() => new Response());
  const second = await serveLoopback(given.port, () => new Response(), silentLogger);
  await second.close();
  assert.equal(given.registry.problem, undefined);
  assert.match(second.problem ?? "", /port \d+ of 127\.0\.0\.1 cannot be used for images/);
});
