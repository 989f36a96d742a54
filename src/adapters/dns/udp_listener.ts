import dgram from "node:dgram";

/** An encoded answer or a promise of one; undefined if no answer should be sent. */
export type Reply = Uint8Array | undefined | Promise<Uint8Array>;

export interface Listener {
  close(): Promise<void>;
}

/** Answers DNS queries on this address and port. */
export function listenUdp(
  address: string,
  port: number,
  reply: (question: Uint8Array, asker: string) => Reply,
): Promise<Listener> {
  const socket = dgram.createSocket(address.includes(":") ? "udp6" : "udp4");
  socket.on("message", async (question, from) => {
    try {
      const answer = await reply(question, from.address);
      if (answer) socket.send(answer, from.port, from.address, () => {});
    } catch {
      // Drop this question: the client will retry, and other questions are not affected.
    }
  });
  return new Promise((resolve, reject) => {
    socket.once("error", reject);
    socket.bind({ address, port, exclusive: true }, () => {
      socket.off("error", reject);
      socket.on("error", () => {});
      resolve({ close: () => new Promise((done) => socket.close(() => done())) });
    });
  });
}
