import assert from "node:assert/strict";
import { closeEchoes, echo, probe } from "./paths.ts";

Deno.test("an echo continues after an answer that could not be sent", async () => {
  const { listenDatagram } = Deno;
  const { setTimeout } = globalThis;
  const from: Deno.NetAddr = { transport: "udp", hostname: "127.0.0.1", port: 2 };
  const received = [1, 2, 3].map((byte) => Uint8Array.of(byte));
  const answered: number[] = [];
  const waits = Promise.withResolvers<void>();
  const closed = Promise.withResolvers<never>();
  const socket = {
    addr: { ...from, port: 1 },
    receive: () => {
      const bytes = received.shift();
      if (bytes) return Promise.resolve([bytes, from]);
      waits.resolve();
      return closed.promise;
    },
    send: ([byte]: Uint8Array) =>
      byte === 1 ? Promise.reject(new Error("no route")) : Promise.resolve(answered.push(byte!)),
    close: () => closed.reject(new Deno.errors.BadResource()),
  };
  let idle = () => {};
  try {
    Deno.listenDatagram = () => socket as unknown as Deno.DatagramConn;
    globalThis.setTimeout = ((run: () => void) => idle = run) as unknown as typeof setTimeout;
    assert.equal((await echo("127.0.0.1", 1)).port, 1);
    await waits.promise;
    assert.deepEqual(answered, [2, 3]);
    idle();
  } finally {
    Deno.listenDatagram = listenDatagram;
    globalThis.setTimeout = setTimeout;
  }
});

Deno.test("a probe tells a damaged datagram from an intact one", async () => {
  const socket = Deno.listenDatagram({ transport: "udp", hostname: "127.0.0.1", port: 0 });
  const probing = probe("127.0.0.1", "127.0.0.1", (socket.addr as Deno.NetAddr).port, 1500);
  for (const lost of [0, 1]) {
    const [bytes, from] = await socket.receive();
    await socket.send(bytes.subarray(lost), from);
  }
  assert.deepEqual((await probing).map(({ changed }) => changed), [false, true]);
  socket.close();
});

Deno.test("an echo gives its port up for a network, and keeps another one", async () => {
  const { port } = await echo("127.0.0.1", 0);
  const answers = async () => (await probe("127.0.0.1", "127.0.0.1", port, 200))[0]!.ok;
  closeEchoes(port + 1);
  assert.ok(await answers());
  closeEchoes(port);
  // The network is made by another program, too.
  await new Deno.Command("true").output();
  Deno.listenDatagram({ transport: "udp", hostname: "127.0.0.1", port }).close();
});
