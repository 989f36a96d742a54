import assert from "node:assert/strict";
import type { EngineApi } from "./engine.ts";
import { engineRoot, followEvents } from "./event_stream.ts";

Deno.test("the engine's folder is only remembered while a stream of its events is open", async () => {
  const stop = new AbortController();
  const events = new TransformStream<Uint8Array, Uint8Array>();
  let asked = 0;
  const engine: EngineApi = {
    socket: "engine",
    version: () => Promise.resolve("1.51"),
    request: (_, path) =>
      Promise.resolve(
        path === "/info"
          ? Response.json({ DockerRootDir: `/disk${++asked}` })
          : new Response(events.readable),
      ),
  };
  const twice = async () => [
    await engineRoot(engine, stop.signal),
    await engineRoot(engine, stop.signal),
  ];
  assert.deepEqual(await twice(), ["/disk1", "/disk2"]);
  let gap = Promise.withResolvers<void>();
  const listener = { onEvent: () => {}, onGap: () => gap.resolve() };
  const following = followEvents(engine, {}, listener, stop.signal);
  await gap.promise;
  assert.deepEqual(await twice(), ["/disk3", "/disk3"]);
  gap = Promise.withResolvers();
  await events.writable.close();
  await gap.promise;
  assert.deepEqual(await twice(), ["/disk4", "/disk5"]);
  stop.abort();
  await following;
});
