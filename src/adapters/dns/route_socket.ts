/** Asks the kernel for the ids by which this network namespace knows others (rtnetlink(7)). */
import { cString, libc, SOCKET_FLAGS } from "./libc.ts";

const AF_NETLINK = 16;
const SOCK_RAW = 3;
const NLM_F_REQUEST = 1;
const NLMSG_ERROR = 2;
const HEADER_BYTES = 16;
const ATTRIBUTE_HEAD_BYTES = 4;

interface Request {
  readonly type: number;
  /** The size of the fixed part between the header and the attributes. */
  readonly fixedBytes: number;
  /** The attribute that the request has, and the attribute to read from the answer. */
  readonly given: number;
  readonly wanted: number;
}

/** RTM_GETLINK, from IFLA_IFNAME to IFLA_LINK_NETNSID. */
const GET_LINK: Request = { type: 18, fixedBytes: 16, given: 3, wanted: 37 };
/** RTM_GETNSID, from NETNSA_FD to NETNSA_NSID. */
const GET_NSID: Request = { type: 90, fixedBytes: 4, given: 3, wanted: 1 };

const aligned = (bytes: number): number => bytes + 3 & ~3;

export class RouteSocket {
  readonly #fd = libc().socket(AF_NETLINK, SOCK_RAW | SOCKET_FLAGS, 0);
  readonly #answer = new Uint8Array(8_192);

  /** The id of the namespace with the other end of a veth pair; undefined for other devices. */
  peerNamespaceId(device: string): number | undefined {
    return this.#ask(GET_LINK, cString(device));
  }

  /** The id of the namespace behind a descriptor; undefined if no device leads there. */
  namespaceId(fd: number): number | undefined {
    return this.#ask(GET_NSID, new Uint8Array(new Int32Array([fd]).buffer));
  }

  close(): void {
    libc().close(this.#fd);
  }

  /** The kernel answers during `send`, so nothing waits. */
  #ask({ type, fixedBytes, given, wanted }: Request, value: Uint8Array): number | undefined {
    const start = HEADER_BYTES + fixedBytes;
    const request = new Uint8Array(aligned(start + ATTRIBUTE_HEAD_BYTES + value.length));
    const words = new Uint16Array(request.buffer);
    words.set([request.length, 0, type, NLM_F_REQUEST]);
    words.set([ATTRIBUTE_HEAD_BYTES + value.length, given], start / 2);
    request.set(value, start + ATTRIBUTE_HEAD_BYTES);
    libc().send(this.#fd, request, BigInt(request.length), 0);
    const length = Number(libc().recv(this.#fd, this.#answer, BigInt(this.#answer.length), 0));
    const answer = new DataView(this.#answer.buffer);
    if (length < start || answer.getUint16(4, true) === NLMSG_ERROR) return undefined;
    for (let at = start; at + ATTRIBUTE_HEAD_BYTES + 4 <= length;) {
      if (answer.getUint16(at + 2, true) === wanted) {
        const id = answer.getInt32(at + ATTRIBUTE_HEAD_BYTES, true);
        return id < 0 ? undefined : id;
      }
      at += Math.max(ATTRIBUTE_HEAD_BYTES, aligned(answer.getUint16(at, true)));
    }
    return undefined;
  }
}
