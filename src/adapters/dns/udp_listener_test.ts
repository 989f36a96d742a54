import assert from "node:assert/strict";
import { listenUdp } from "./udp_listener.ts";

const HOST = "127.0.0.1";
const QUESTIONS = 60;

/** Sends `QUESTIONS` one-byte questions. Waits for `answers` replies and returns them sorted. */
async function askAll(port: number, answers: number): Promise<number[]> {
  const client = Deno.listenDatagram({ transport: "udp", hostname: HOST, port: 0 });
  try {
    for (let i = 0; i < QUESTIONS; i++) {
      await client.send(new Uint8Array([i]), { transport: "udp", hostname: HOST, port });
    }
    const found: number[] = [];
    while (found.length < answers) found.push((await client.receive())[0][0]!);
    return found.sort((a, b) => a - b);
  } finally {
    client.close();
  }
}

function freePort(): number {
  using socket = Deno.listen({ hostname: HOST, port: 0 });
  return (socket.addr as Deno.NetAddr).port;
}

Deno.test("a question can be answered at once, later or never", async () => {
  const port = freePort();
  const listener = await listenUdp(HOST, port, (question, asker) => {
    assert.equal(asker, HOST);
    const answer = new Uint8Array([question[0]! + 100]);
    switch (question[0]! % 4) {
      case 0:
        return answer;
      case 1:
        return Promise.resolve(answer);
      case 2:
        return undefined;
      default:
        throw new Error("a question that breaks the server");
    }
  });
  try {
    const answered = Array.from({ length: QUESTIONS }, (_, i) => i).filter((i) => i % 4 < 2);
    assert.deepEqual(await askAll(port, answered.length), answered.map((i) => i + 100));
  } finally {
    await listener.close();
  }
});
