import assert from "node:assert/strict";
import { DatagramBatches } from "./datagram_batches.ts";
import type { Peer } from "./datagram_batches.ts";

const HOST = "127.0.0.1";
/** The most datagrams that one call of `answerWaiting` answers. */
const MAX_ANSWERED = 128;

interface Socket {
  readonly conn: Deno.DatagramConn;
  readonly port: number;
}

function open(): Socket {
  const conn = Deno.listenDatagram({ transport: "udp", hostname: HOST, port: 0 });
  return { conn, port: (conn.addr as Deno.NetAddr).port };
}

/**
 * Calls `run` with a server socket, the socket's file descriptor, and two client sockets. Deno
 * itself never reads from the server socket.
 */
async function withSockets(
  run: (batches: DatagramBatches, fd: number, server: Socket, clients: Socket[]) => Promise<void>,
): Promise<void> {
  const batches = DatagramBatches.open()!;
  const sockets = [open(), open(), open()] as const;
  const [server, ...clients] = sockets;
  try {
    const fd = batches.descriptorOf(HOST, server.port);
    assert(fd !== undefined);
    await run(batches, fd, server, clients);
  } finally {
    for (const { conn } of sockets) conn.close();
    batches.close();
  }
}

/** On loopback, a datagram is in the receiver's queue as soon as it is sent. */
const ask = (from: Socket, to: Socket, ...bytes: number[]) =>
  from.conn.send(new Uint8Array(bytes), { transport: "udp", hostname: HOST, port: to.port });

const received = async ({ conn }: Socket) => [...(await conn.receive())[0]];

const notSent = () => assert.fail("the kernel did not accept an answer");

Deno.test("each datagram of a batch gets its own answer or none", async () => {
  await withSockets(async (batches, fd, server, clients) => {
    const [a, b] = clients as [Socket, Socket];
    await ask(a, server, 1);
    await ask(b, server, 2, 2);
    await ask(a, server);
    await ask(b, server, 3, 3, 3);
    await ask(a, server, 4);
    const seen: (readonly [number[], Peer])[] = [];
    batches.answerWaiting(fd, (datagram, from) => {
      seen.push([[...datagram], from]);
      // Datagrams of even length get no answer. In this test, those are the second datagram and the
      // empty datagram.
      return datagram.length % 2 ? new Uint8Array([...datagram, 100]) : undefined;
    }, notSent);
    const [fromA, fromB] = [a, b].map(({ port }) => ({ address: HOST, port })) as [Peer, Peer];
    assert.deepEqual(seen, [
      [[1], fromA],
      [[2, 2], fromB],
      [[], fromA],
      [[3, 3, 3], fromB],
      [[4], fromA],
    ]);
    assert.deepEqual(await received(b), [3, 3, 3, 100]);
    assert.deepEqual(await received(a), [1, 100]);
    assert.deepEqual(await received(a), [4, 100]);
    batches.answerWaiting(fd, () => assert.fail("nothing is waiting"), notSent);
  });
});

Deno.test("one call answers a limited number of datagrams, and the next call the rest", async () => {
  await withSockets(async (batches, fd, server, clients) => {
    const more = 12;
    for (let i = 0; i < MAX_ANSWERED + more; i++) await ask(clients[i % 2]!, server, i);
    const answered: number[] = [];
    const answer = (datagram: Uint8Array) => {
      answered.push(datagram[0]!);
      return datagram.slice();
    };
    batches.answerWaiting(fd, answer, notSent);
    assert.equal(answered.length, MAX_ANSWERED);
    batches.answerWaiting(fd, answer, notSent);
    assert.deepEqual(answered, Array.from({ length: MAX_ANSWERED + more }, (_, i) => i));
    for (let i = 0; i < answered.length; i++) {
      assert.deepEqual(await received(clients[i % 2]!), [i]);
    }
  });
});

Deno.test("an answer that the kernel refuses does not stop the answers after it", async () => {
  await withSockets(async (batches, fd, server, [client]) => {
    for (const i of [1, 2, 3]) await ask(client!, server, i);
    // The largest datagram has 65,507 bytes.
    const tooLong = new Uint8Array(65_508).fill(2);
    const refused: [number, Peer][] = [];
    batches.answerWaiting(
      fd,
      (datagram) => datagram[0] === 2 ? tooLong : datagram.slice(),
      (answer, to) => refused.push([answer.length, to]),
    );
    assert.deepEqual(refused, [[tooLong.length, { address: HOST, port: client!.port }]]);
    assert.deepEqual([await received(client!), await received(client!)], [[1], [3]]);
  });
});

Deno.test("a descriptor is only found for a UDP socket with this address and port", () => {
  const batches = DatagramBatches.open()!;
  const tcp = Deno.listen({ hostname: HOST, port: 0 });
  const { port } = tcp.addr as Deno.NetAddr;
  assert.equal(batches.descriptorOf(HOST, port), undefined);
  const udp = Deno.listenDatagram({ transport: "udp", hostname: HOST, port });
  const fd = batches.descriptorOf(HOST, port);
  assert.match(Deno.readLinkSync(`/proc/self/fd/${fd}`), /^socket:/);
  assert.equal(batches.descriptorOf("127.0.0.2", port), undefined);
  for (const closed of [tcp, udp, batches]) closed.close();
});
