import { FleetError } from "@/src/base/errors.ts";

/** SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC */
const SOCKET_TYPE = 0x2 | 0x800 | 0x80000;
/** Enough for an ARP packet, and for the result of a netlink request. */
const READ_BYTES = 128;

type Bytes = Uint8Array<ArrayBuffer>;

const openLibc = () =>
  Deno.dlopen("libc.so.6", {
    socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
    bind: { parameters: ["i32", "buffer", "u32"], result: "i32" },
    sendto: { parameters: ["i32", "buffer", "usize", "i32", "buffer", "u32"], result: "isize" },
    recv: { parameters: ["i32", "buffer", "usize", "i32"], result: "isize" },
    close: { parameters: ["i32"], result: "i32" },
  });

/** A socket of a family that Deno lacks. It never blocks, and never wakes the process. */
export class RawSocket {
  readonly #libc = openLibc();
  readonly #buffer = new Uint8Array(READ_BYTES);
  readonly #socket: number;

  /** Binds to a `sockaddr`, whose first byte is the family. @throws FleetError unavailable */
  constructor(address: Bytes) {
    const { socket, bind } = this.#libc.symbols;
    this.#socket = socket(address[0]!, SOCKET_TYPE, 0);
    if (this.#socket >= 0 && bind(this.#socket, address, address.length) === 0) return;
    this.close();
    throw new FleetError(
      "unavailable",
      "its agent cannot open a raw socket, which needs CAP_NET_RAW",
    );
  }

  /** A failure counts as a lost packet. */
  send(bytes: Bytes, to: Bytes): void {
    this.#libc.symbols.sendto(this.#socket, bytes, BigInt(bytes.length), 0, to, to.length);
  }

  /** The next waiting packet, which is valid until the next call. */
  read(): Bytes | undefined {
    const length = Number(
      this.#libc.symbols.recv(this.#socket, this.#buffer, BigInt(READ_BYTES), 0),
    );
    return length < 0 ? undefined : this.#buffer.subarray(0, length);
  }

  close(): void {
    if (this.#socket >= 0) this.#libc.symbols.close(this.#socket);
    this.#libc.close();
  }
}
