import dgram from "node:dgram";
import type { DatagramBatches, Peer } from "./datagram_batches.ts";

/** An encoded answer or a promise of one; undefined if no answer should be sent. */
export type Reply = Uint8Array | undefined | Promise<Uint8Array>;

export interface Listener {
  close(): Promise<void>;
}

/**
 * Answers DNS queries on this address and port. Deno's socket delivers one query at a time. If
 * `batches` is given, the listener uses it after each such query to read and answer the queued
 * queries in bulk.
 */
export function listenUdp(
  address: string,
  port: number,
  reply: (question: Uint8Array, asker: string) => Reply,
  batches?: DatagramBatches,
): Promise<Listener> {
  const socket = dgram.createSocket(address.includes(":") ? "udp6" : "udp4");
  // Ignore errors: the client may have gone, and other answers are not affected.
  const send = (answer: Uint8Array, to: Peer) => socket.send(answer, to.port, to.address, () => {});
  const answerNow = (question: Uint8Array, from: Peer): Uint8Array | undefined => {
    try {
      const answer = reply(question, from.address);
      if (!(answer instanceof Promise)) return answer;
      answer.then((later) => send(later, from)).catch(() => {});
    } catch {
      // Drop this question: the client will retry, and other questions are not affected.
    }
    return undefined;
  };
  let descriptor: number | undefined;
  socket.on("message", (question, from) => {
    const answer = answerNow(question, from);
    if (answer) send(answer, from);
    if (descriptor !== undefined) batches?.answerWaiting(descriptor, answerNow, send);
  });
  return new Promise((resolve, reject) => {
    socket.once("error", reject);
    socket.bind({ address, port, exclusive: true }, () => {
      socket.off("error", reject);
      socket.on("error", () => {});
      descriptor = batches?.descriptorOf(address, port);
      resolve({
        close: () => {
          descriptor = undefined;
          return new Promise((done) => socket.close(() => done()));
        },
      });
    });
  });
}
