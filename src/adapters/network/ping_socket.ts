/** ICMP echo (RFC 792) over a raw socket. Replies wait in the kernel, and never wake the process. */
import { addressBytes } from "../../base/addresses.ts";

const AF_INET = 2;
/** SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC */
const SOCKET_TYPE = 0x3 | 0x800 | 0x80000;
const IPPROTO_ICMP = 1;
const SOL_RAW = 255;
const ICMP_FILTER = 1;
const ECHO_REQUEST = 8;
const IP_HEAD_BYTES = 20;
/** The token follows type, code and checksum. It includes the identifier and the sequence number. */
const TOKEN_AT = 4;
const TOKEN_BYTES = 12;
/** The size of the smallest IP packet that the socket sends. */
export const SMALL_PING = IP_HEAD_BYTES + TOKEN_AT + TOKEN_BYTES;
/** More than a socket's default buffer holds. */
const MAX_READS = 1_024;

function openLibc() {
  return Deno.dlopen("libc.so.6", {
    socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
    setsockopt: { parameters: ["i32", "i32", "i32", "buffer", "u32"], result: "i32" },
    sendto: { parameters: ["i32", "buffer", "usize", "i32", "buffer", "u32"], result: "isize" },
    recv: { parameters: ["i32", "buffer", "usize", "i32"], result: "isize" },
    close: { parameters: ["i32"], result: "i32" },
  }).symbols;
}

let libc: ReturnType<typeof openLibc>;

export class PingSocket {
  readonly #socket: number;
  /** Tells the replies to this socket from forged ones, and from those to other sockets. */
  readonly #token = crypto.getRandomValues(new Uint8Array(TOKEN_BYTES));
  readonly #small = echoRequest(this.#token, SMALL_PING);
  readonly #reply = new Uint8Array(SMALL_PING);
  /** A `sockaddr_in`. */
  readonly #to = new Uint8Array(16).fill(AF_INET, 0, 1);

  private constructor(socket: number) {
    this.#socket = socket;
  }

  /** Undefined if the process may not have a raw socket, or the machine has no glibc. */
  static open(): PingSocket | undefined {
    try {
      libc ??= openLibc();
    } catch {
      return undefined;
    }
    const socket = libc.socket(AF_INET, SOCKET_TYPE, IPPROTO_ICMP);
    if (socket < 0) return undefined;
    // Each set bit hides one ICMP type. Type 0 is the echo reply.
    libc.setsockopt(socket, SOL_RAW, ICMP_FILTER, new Int32Array([~1]), 4);
    return new PingSocket(socket);
  }

  /** Sends an IP packet of `bytes` to an IPv4 address. A failure looks like a lost packet. */
  send(address: string, bytes = SMALL_PING): void {
    const packet = bytes <= SMALL_PING ? this.#small : echoRequest(this.#token, bytes);
    this.#to.set(addressBytes(address), 4);
    libc.sendto(this.#socket, packet, BigInt(packet.length), 0, this.#to, this.#to.length);
  }

  /** The size of the largest reply from each address since the last call. */
  replies(): Map<string, number> {
    const found = new Map<string, number>();
    const reply = this.#reply;
    for (let reads = 0; reads < MAX_READS; reads++) {
      const length = Number(libc.recv(this.#socket, reply, BigInt(reply.length), 0));
      if (length < 0) break;
      const isOwn = this.#token.every((byte, i) => byte === reply[IP_HEAD_BYTES + TOKEN_AT + i]);
      if (length < reply.length || !isOwn) continue;
      const from = reply.subarray(12, 16).join(".");
      found.set(from, Math.max(found.get(from) ?? 0, reply[2]! << 8 | reply[3]!));
    }
    return found;
  }

  close(): void {
    libc.close(this.#socket);
  }
}

function echoRequest(token: Uint8Array, bytes: number): Uint8Array<ArrayBuffer> {
  const packet = new Uint8Array(bytes - IP_HEAD_BYTES);
  packet[0] = ECHO_REQUEST;
  packet.set(token, TOKEN_AT);
  const view = new DataView(packet.buffer);
  let sum = 0;
  for (let at = 0; at < TOKEN_AT + TOKEN_BYTES; at += 2) sum += view.getUint16(at);
  // A sum in ones' complement is a sum modulo 0xffff.
  view.setUint16(2, 0xffff - sum % 0xffff);
  return packet;
}
