import assert from "node:assert/strict";
import { measured } from "@/src/adapters/host/progress.ts";
import { Channel } from "./framed_channel.ts";

Deno.test("the source's work counts as progress of the target's call, and is no message", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const source = new Channel(await Deno.connect({ ...listener.addr, transport: "tcp" }));
  source.sendProgress();
  const receive = async () => {
    const target = new Channel(await listener.accept());
    return await target.receiveBytes(AbortSignal.timeout(10_000)).finally(() => target.close());
  };
  const message = await measured(receive, () => void source.sendBytes(Uint8Array.of(7)), 5).finally(
    () => source.close(),
  );
  assert.deepEqual(message, Uint8Array.of(7));
});
