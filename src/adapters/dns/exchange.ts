/**
 * One question to another name server. The sockets come from the C library for two reasons: they
 * must be made in a given network namespace, and Deno's UDP sockets do not report a closed port.
 */
import net from "node:net";
import { concatBytes } from "../../base/concat_bytes.ts";
import { AF_INET, AF_INET6, cString, libc, O_CLOEXEC, SOCKET_FLAGS } from "./libc.ts";
import { answers, framed } from "./wire.ts";

const SOCK_STREAM = 1;
const SOCK_DGRAM = 2;
const EPOLL_CTL_ADD = 1;
const EPOLLIN = 0x1;
const EPOLLERR = 0x8;
/** How long the wait for datagrams can outlast the last socket. */
const WAIT_MS = 1_000;
const MAX_MESSAGE_BYTES = 65_535;

/** Calls `make` in the namespace from which a question leaves. Undefined if that one is gone. */
export type Origin = (make: () => number) => number | undefined;

export interface Exchange {
  readonly transport: "udp" | "tcp";
  readonly origin: Origin;
  readonly address: string;
  readonly port: number;
  readonly request: Uint8Array;
}

type Finish = (answer?: Uint8Array) => void;

/**
 * Sends the request, and later calls `finish`: with the answer, or without one if the server cannot
 * be reached. Returns a function that closes the socket, or undefined if nothing could be sent.
 */
export function startExchange(exchange: Exchange, finish: Finish): (() => void) | undefined {
  const { transport, origin, address, port, request } = exchange;
  const isSix = address.includes(":");
  const family = isSix ? AF_INET6 : AF_INET;
  // A `sockaddr_in` or `sockaddr_in6`.
  const to = new Uint8Array(isSix ? 28 : 16);
  to.set([family, 0, port >> 8, port & 0xff]);
  if (libc().inet_pton(family, cString(address), to.subarray(isSix ? 8 : 4)) !== 1) return;
  const type = transport === "udp" ? SOCK_DGRAM : SOCK_STREAM;
  const fd = origin(() => libc().socket(family, type | SOCKET_FLAGS, 0)) ?? -1;
  if (fd < 0) return undefined;
  // A failure shows at the first write.
  libc().connect(fd, to, to.length);
  return transport === "udp" ? overUdp(fd, request, finish) : overTcp(fd, request, finish);
}

function overTcp(fd: number, request: Uint8Array, finish: Finish): () => void {
  const socket = new net.Socket({ fd, readable: true, writable: true });
  let received: Uint8Array = new Uint8Array();
  socket.on("error", () => finish());
  socket.on("close", () => finish());
  socket.on("data", (chunk: Uint8Array) => {
    received = concatBytes([received, chunk]);
    if (received.length < 2) return;
    const end = 2 + (received[0]! << 8 | received[1]!);
    if (received.length < end) return;
    const message = received.subarray(2, end);
    finish(answers(request, message) ? message : undefined);
  });
  socket.write(framed(request));
  return () => socket.destroy();
}

/** The callbacks of the open UDP sockets, by descriptor. The forwarder bounds their number. */
const readers = new Map<number, (events: number) => void>();
const datagram = new Uint8Array(MAX_MESSAGE_BYTES);
let epoll = -1;
let isWatching = false;

function overUdp(fd: number, request: Uint8Array, finish: Finish): (() => void) | undefined {
  const { send, recv, close, epoll_create1, epoll_ctl } = libc();
  if (epoll < 0) epoll = epoll_create1(O_CLOEXEC);
  // An `epoll_event`. Its data begins at the second word on x86-64, and at the third on arm64.
  const event = new Uint32Array([EPOLLIN, fd, fd, fd]);
  const isSent = epoll_ctl(epoll, EPOLL_CTL_ADD, fd, event) === 0 &&
    send(fd, new Uint8Array(request), BigInt(request.length), 0) >= 0;
  if (!isSent) return void close(fd);
  // A connected socket only receives datagrams from its server.
  const read = (events: number): void => {
    const length = Number(recv(fd, datagram, BigInt(datagram.length), 0));
    if (length < 0) return events & EPOLLERR ? finish() : undefined;
    const message = datagram.slice(0, length);
    if (answers(request, message)) finish(message);
  };
  readers.set(fd, read);
  if (!isWatching) void watch();
  return () => {
    if (readers.get(fd) !== read) return;
    readers.delete(fd);
    close(fd);
  };
}

async function watch(): Promise<void> {
  isWatching = true;
  const event = new Uint32Array(4);
  try {
    while (readers.size > 0) {
      if (await libc().epoll_wait(epoll, event, 1, WAIT_MS) > 0) {
        readers.get(event[2]!)?.(event[0]!);
      }
    }
  } finally {
    isWatching = false;
  }
}
