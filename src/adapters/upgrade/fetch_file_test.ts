import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { until } from "@/tests/support/until.ts";
import { fetchFile } from "./fetch_file.ts";

/** Counts the started timers. A download starts a timer each time it waits for data. */
class CountingClock extends ManualClock {
  waits = 0;

  override after(ms: number, run: () => void): () => void {
    this.waits++;
    return super.after(ms, run);
  }
}

Deno.test("a slow download may take its time, and one that has stopped fails", async () => {
  const clock = new CountingClock();
  let pipe: TransformStream<Uint8Array, Uint8Array>;
  // Ends the server even if a download is still open.
  using stop = new DisposableStack();
  const end = new AbortController();
  stop.defer(() => end.abort());
  const server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, signal: end.signal, onListen: () => {} },
    () => new Response(pipe.readable),
  );
  const begin = () => {
    pipe = new TransformStream();
    const file = fetchFile(`http://127.0.0.1:${server.addr.port}/fleet`, clock);
    const writer = pipe.writable.getWriter();
    const send = async (byte: number) => {
      const before = clock.waits;
      await writer.write(new Uint8Array([byte]));
      await until("the download waits for more data", () => clock.waits > before, 5_000);
    };
    return { file, send, writer };
  };

  const slow = begin();
  for (const byte of [1, 2, 3]) {
    await slow.send(byte);
    await clock.advance(59_000);
  }
  await slow.writer.close();
  assert.deepEqual(await slow.file, new Uint8Array([1, 2, 3]));

  const stopped = begin();
  stopped.writer.closed.catch(() => {});
  const failure = assert.rejects(stopped.file, /no data for 60 s/);
  await stopped.send(1);
  await clock.advance(60_000);
  await failure;
});
