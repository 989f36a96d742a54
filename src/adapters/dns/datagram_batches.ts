/** The most datagrams that one system call receives or sends. */
const BATCH = 32;
/**
 * One call of `answerWaiting` handles at most this many batches, so that it does not starve the
 * event loop.
 */
const MAX_BATCHES = 4;
/**
 * Buffer size, above the largest UDP datagram. Unused parts of a buffer take no physical memory.
 */
const DATAGRAM_BYTES = 65_536;

/** Sizes and offsets in `struct mmsghdr` (recvmmsg(2)); the same on x86-64 and arm64. */
const HEADER_BYTES = 64;
const HEADER = { name: 0, nameLength: 8, vector: 16, vectorLength: 24, received: 56 } as const;
/** `struct iovec`: address and length of a datagram's memory. */
const VECTOR_BYTES = 16;
const VECTOR = { base: 0, length: 8 } as const;
/** `struct sockaddr_in` (ip(7)). */
const NAME_BYTES = 16;
const NAME = { family: 0, port: 2, address: 4 } as const;

const AF_INET = 2;
const SOL_SOCKET = 1;
const SO_TYPE = 3;
const SOCK_DGRAM = 2;
const MSG_DONTWAIT = 0x40;

/** The address that a datagram came from or goes to. */
export interface Peer {
  readonly address: string;
  readonly port: number;
}

/**
 * Receives and answers the queued datagrams of an IPv4 UDP socket in batches, with recvmmsg(2) and
 * sendmmsg(2). Deno's own sockets handle only one datagram at a time. This class never waits for a
 * datagram: let Deno's socket receive the first one, then use this class for the rest of the queue.
 */
export class DatagramBatches {
  readonly #libc: Libc;
  readonly #headers: Uint8Array;
  readonly #headerFields: DataView;
  readonly #vectorFields: DataView;
  readonly #names: Uint8Array;
  readonly #datagrams: Uint8Array;

  /** Returns undefined on systems without the GNU C library. */
  static open(): DatagramBatches | undefined {
    const libc = openLibc();
    return libc && new DatagramBatches(libc);
  }

  private constructor(libc: Libc) {
    this.#libc = libc;
    const vectors = BATCH * HEADER_BYTES;
    const names = vectors + BATCH * VECTOR_BYTES;
    const datagrams = names + BATCH * NAME_BYTES;
    // Put all structures in one buffer, so that each pointer in them can be computed as the
    // buffer's address plus an offset.
    const memory = new ArrayBuffer(datagrams + BATCH * DATAGRAM_BYTES);
    this.#headers = new Uint8Array(memory, 0, vectors);
    this.#headerFields = new DataView(memory, 0, vectors);
    this.#vectorFields = new DataView(memory, vectors, BATCH * VECTOR_BYTES);
    this.#names = new Uint8Array(memory, names, BATCH * NAME_BYTES);
    this.#datagrams = new Uint8Array(memory, datagrams);
    const start = Deno.UnsafePointer.value(Deno.UnsafePointer.of(this.#headers));
    const point = (fields: DataView, at: number, to: number) =>
      fields.setBigUint64(at, start + BigInt(to), true);
    for (let i = 0; i < BATCH; i++) {
      const header = i * HEADER_BYTES;
      point(this.#headerFields, header + HEADER.name, names + i * NAME_BYTES);
      this.#headerFields.setUint32(header + HEADER.nameLength, NAME_BYTES, true);
      point(this.#headerFields, header + HEADER.vector, vectors + i * VECTOR_BYTES);
      this.#headerFields.setUint32(header + HEADER.vectorLength, 1, true);
      point(
        this.#vectorFields,
        i * VECTOR_BYTES + VECTOR.base,
        datagrams + i * DATAGRAM_BYTES,
      );
    }
  }

  close(): void {
    this.#libc.close();
  }

  /**
   * Returns the file descriptor of this process's UDP socket that is bound to this IPv4 address and
   * port. Deno does not expose descriptors, so this method has to search for it. The descriptor is
   * valid until the socket is closed.
   */
  descriptorOf(address: string, port: number): number | undefined {
    const { getsockname, getsockopt } = this.#libc.symbols;
    const name = new Uint8Array(NAME_BYTES);
    const type = new Uint32Array(1);
    for (const entry of Deno.readDirSync("/proc/self/fd")) {
      const fd = Number(entry.name);
      if (getsockname(fd, name, new Uint32Array([NAME_BYTES])) !== 0) continue;
      if (name[NAME.family] !== AF_INET) continue;
      const peer = peerIn(name, 0);
      if (peer.address !== address || peer.port !== port) continue;
      const found = getsockopt(fd, SOL_SOCKET, SO_TYPE, type, new Uint32Array([type.byteLength]));
      if (found === 0 && type[0] === SOCK_DGRAM) return fd;
    }
    return undefined;
  }

  /**
   * Calls `answer` for each waiting datagram, up to 128 of them, and sends what `answer` returns.
   * The datagram's buffer is reused once `answer` returns. If the kernel does not accept a reply
   * immediately, the reply is passed to `send`.
   */
  answerWaiting(
    fd: number,
    answer: (datagram: Uint8Array, from: Peer) => Uint8Array | undefined,
    send: (answer: Uint8Array, to: Peer) => void,
  ): void {
    for (let batch = 0; batch < MAX_BATCHES; batch++) {
      const received = this.#receive(fd);
      let answers = 0;
      for (let i = 0; i < received; i++) {
        const length = this.#headerFields.getUint32(i * HEADER_BYTES + HEADER.received, true);
        const bytes = answer(this.#datagram(i, length), peerIn(this.#names, i * NAME_BYTES));
        // Store the answers in the first slots, overwriting datagrams that are already processed.
        if (bytes) this.#put(answers++, bytes, i);
      }
      this.#send(fd, answers, send);
      if (received < BATCH) return;
    }
  }

  /** Returns the number of datagrams received, or -1 when none is waiting. */
  #receive(fd: number): number {
    for (let i = 0; i < BATCH; i++) this.#setLength(i, DATAGRAM_BYTES);
    return this.#libc.symbols.recvmmsg(fd, this.#headers, BATCH, MSG_DONTWAIT, null);
  }

  #send(fd: number, answers: number, send: (answer: Uint8Array, to: Peer) => void): void {
    for (let sent = 0; sent < answers;) {
      const headers = this.#headers.subarray(sent * HEADER_BYTES);
      const more = this.#libc.symbols.sendmmsg(fd, headers, answers - sent, MSG_DONTWAIT);
      if (more > 0) {
        sent += more;
        continue;
      }
      // The kernel refused the first unsent answer: pass it to `send`, and go on with the next one.
      const length = this.#vectorFields.getUint32(sent * VECTOR_BYTES + VECTOR.length, true);
      send(this.#datagram(sent, length).slice(), peerIn(this.#names, sent * NAME_BYTES));
      sent++;
    }
  }

  /** Stores an answer in slot `i`, addressed to the sender of the datagram in slot `question`. */
  #put(i: number, answer: Uint8Array, question: number): void {
    this.#datagrams.set(answer, i * DATAGRAM_BYTES);
    this.#setLength(i, answer.length);
    const from = question * NAME_BYTES;
    if (i !== question) this.#names.copyWithin(i * NAME_BYTES, from, from + NAME_BYTES);
  }

  #datagram(i: number, length: number): Uint8Array {
    return this.#datagrams.subarray(i * DATAGRAM_BYTES, i * DATAGRAM_BYTES + length);
  }

  #setLength(i: number, length: number): void {
    this.#vectorFields.setUint32(i * VECTOR_BYTES + VECTOR.length, length, true);
  }
}

/** Reads the `struct sockaddr_in` at this offset. */
function peerIn(names: Uint8Array, at: number): Peer {
  const port = at + NAME.port;
  const ip = at + NAME.address;
  return {
    address: `${names[ip]}.${names[ip + 1]}.${names[ip + 2]}.${names[ip + 3]}`,
    port: (names[port]! << 8) | names[port + 1]!,
  };
}

type Libc = NonNullable<ReturnType<typeof openLibc>>;

function openLibc() {
  try {
    return Deno.dlopen("libc.so.6", {
      getsockname: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
      getsockopt: { parameters: ["i32", "i32", "i32", "buffer", "buffer"], result: "i32" },
      recvmmsg: { parameters: ["i32", "buffer", "u32", "i32", "pointer"], result: "i32" },
      sendmmsg: { parameters: ["i32", "buffer", "u32", "i32"], result: "i32" },
    });
  } catch {
    return undefined;
  }
}
