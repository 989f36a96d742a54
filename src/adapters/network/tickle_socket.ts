/** Sends the packets of `core/network/resets/tickle.ts` over a raw socket. */
import { addressBytes } from "../../base/addresses.ts";
import { FleetError } from "../../base/errors.ts";
import { type Connection, ticklePacket } from "../../core/network/resets/tickle.ts";

const AF_INET = 2;
/** SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC */
const SOCKET_TYPE = 0x3 | 0x800 | 0x80000;
/** With this protocol, a packet brings its own IP header. */
const IPPROTO_RAW = 255;

/** A packet that cannot be sent counts as lost. @throws FleetError unavailable */
export function sendTickles(connections: readonly Connection[]): void {
  const libc = Deno.dlopen("libc.so.6", {
    socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
    sendto: { parameters: ["i32", "buffer", "usize", "i32", "buffer", "u32"], result: "isize" },
    close: { parameters: ["i32"], result: "i32" },
  });
  try {
    const socket = libc.symbols.socket(AF_INET, SOCKET_TYPE, IPPROTO_RAW);
    if (socket < 0) {
      throw new FleetError("unavailable", "the agent has no raw socket: give it CAP_NET_RAW");
    }
    const sockaddr = new Uint8Array(16).fill(AF_INET, 0, 1);
    for (const connection of connections) {
      const packet = ticklePacket(connection);
      sockaddr.set(addressBytes(connection.client), 4);
      libc.symbols.sendto(socket, packet, BigInt(packet.length), 0, sockaddr, sockaddr.length);
    }
    libc.symbols.close(socket);
  } finally {
    libc.close();
  }
}
