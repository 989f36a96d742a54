import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import fc from "fast-check";
import { type Duplex, writeAll } from "../../base/duplex.ts";
import { FleetError } from "../../base/errors.ts";
import type { RpcStream } from "../../model/calls/rpc.ts";
import { ResumableDuplex, WINDOW_BYTES } from "./resumable_duplex.ts";

/** One end of a stream in memory. */
class End {
  readonly signal = new AbortController().signal;
  readonly meta = undefined;
  readonly peer = { role: "anonymous" } as const;
  readonly sent: unknown[] = [];
  other!: End;
  /** Called before a message is delivered; breaks the stream when it returns true. */
  breaks: () => boolean = () => false;
  #queue: unknown[] = [];
  #ended = false;
  #failure: FleetError | undefined;
  #change = Promise.withResolvers<void>();

  send(message: unknown): Promise<void> {
    if (!this.#failure && this.breaks()) this.cancel();
    if (this.#failure) return Promise.reject(this.#failure);
    this.sent.push(message);
    this.other.#deliver(() => this.other.#queue.push(message));
    return Promise.resolve();
  }

  flush = () => true;

  end(): Promise<void> {
    this.other.#deliver(() => this.other.#ended = true);
    return Promise.resolve();
  }

  /** Breaks the stream. Unread messages are lost. */
  cancel(): void {
    const failure = new FleetError("unavailable", "the stream broke");
    for (const end of [this, this.other]) {
      end.#deliver(() => {
        end.#queue = [];
        end.#failure ??= failure;
      });
    }
  }

  #deliver(change: () => void): void {
    change();
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<unknown> {
    for (;;) {
      if (this.#queue.length > 0) yield this.#queue.shift();
      else if (this.#failure) throw this.#failure;
      else if (this.#ended) return;
      else await this.#change.promise;
    }
  }
}

function streamPair(breaks?: () => boolean): [End & RpcStream, End & RpcStream] {
  const [a, b] = [new End(), new End()];
  [a.other, b.other] = [b, a];
  if (breaks) a.breaks = b.breaks = breaks;
  return [a, b];
}

async function readAll(from: Duplex, bufferBytes: number): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  const buffer = new Uint8Array(bufferBytes);
  for (let count; (count = await from.read(buffer)) !== null;) parts.push(buffer.slice(0, count));
  return Buffer.concat(parts);
}

Deno.test("whatever breaks, each side gets all bytes of the other once and in order", async () => {
  const data = fc.array(fc.integer({ min: 1, max: 90_000 }), { maxLength: 20, size: "max" }).map(
    (lengths) => lengths.map((length, i) => new Uint8Array(length).map((_, at) => (at + i) % 251)),
  );
  const buffer = fc.integer({ min: 1_000, max: 100_000 });
  const lives = fc.array(fc.integer({ min: 0, max: 40 }), { maxLength: 8, size: "max" });
  await fc.assert(
    fc.asyncProperty(data, data, buffer, lives, async (up, down, bufferBytes, lives) => {
      const left = [...lives];
      let broken = 0;
      const connect = () => {
        // The number of messages after which the stream breaks; the last stream never breaks.
        let life = left.shift() ?? Infinity;
        const [here, there] = streamPair(() => life-- <= 0);
        const [has, lacks] = [asker.received, node.received];
        void node.attach(there, has);
        void asker.attach(here, lacks);
      };
      const asker = new ResumableDuplex(() => {
        broken++;
        connect();
      });
      const node = new ResumableDuplex(() => {});
      connect();
      const write = async (to: Duplex, pieces: readonly Uint8Array[]) => {
        for (const piece of pieces) await writeAll(to, piece);
        await to.closeWrite();
      };
      const [, , gotUp, gotDown] = await Promise.all([
        write(asker, up),
        write(node, down),
        readAll(node, bufferBytes),
        readAll(asker, bufferBytes),
      ]);
      assert(Buffer.concat(up).equals(gotUp));
      assert(Buffer.concat(down).equals(gotDown));
      asker.close();
      node.close();
      await Promise.all([asker.over, node.over]);
      assert(broken <= lives.length);
    }),
    { numRuns: 60 },
  );
});

Deno.test("a node that sends more than was read is cut off, in few large or many small messages", async () => {
  for (const [size, count] of [[WINDOW_BYTES / 4, 5], [1, 600]] as const) {
    const link = new ResumableDuplex(() => assert.fail("it is not resumed"));
    const [here, there] = streamPair();
    void link.attach(here, 0);
    for (let i = 0; i < count; i++) await there.send(new Uint8Array(size));
    await link.over;
    await assert.rejects(readAll(link, 1_000_000), /more than it may/);
  }
});

Deno.test("a node that acknowledges what was never sent is cut off", async () => {
  for (const read of [1, -1, 0.5, "0", null]) {
    const link = new ResumableDuplex(() => assert.fail("it is not resumed"));
    const [here, there] = streamPair();
    void link.attach(here, 0);
    await there.send({ read });
    await link.over;
    await assert.rejects(link.write(new Uint8Array(1)), /acknowledged what it did not get/);
  }
});

Deno.test("nothing is kept once the other side has read everything", async () => {
  const [asker, node] = [new ResumableDuplex(() => {}), new ResumableDuplex(() => {})];
  const [here, there] = streamPair();
  void asker.attach(here, 0);
  void node.attach(there, 0);
  await writeAll(node, new Uint8Array(10));
  assert.equal(await asker.read(new Uint8Array(100)), 10);
  await writeAll(node, new Uint8Array(1));
  assert.equal(await asker.read(new Uint8Array(100)), 1);
  assert.deepEqual(here.sent[0], { read: 10 });
});
