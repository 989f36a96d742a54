/**
 * Notices changes to the kernel's network state without starting a program (netlink(7)). It reads
 * the notifications only when a caller asks for changes, so they never wake the process.
 */
import { textOrEmpty } from "../host/maybe_file.ts";

const AF_NETLINK = 16;
/** SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC */
const SOCKET_TYPE = 0x3 | 0x800 | 0x80000;
const HEAD_BYTES = 16;
const MAX_NAME_BYTES = 16;
/** The kernel's notifications are not larger than this. */
const READ_BYTES = 64 * 1024;
/** More notifications than this between two looks count as a change. */
const MAX_READS = 1_000;

const RTM_NEWADDR = 20;
const IFA_F_DEPRECATED = 0x20;
const RTM_NEWNEIGH = 28;
const RTM_DELNEIGH = 29;
/** Ends every transaction of nftables. */
const NFT_NEW_GENERATION = 0xa0f;

interface Subscription {
  readonly protocol: number;
  readonly groups: number;
  /** True if a kernel without this protocol cannot have the state that it is about. */
  readonly optional?: true;
  /** Whether a notification with this type and body needs no audit. */
  isHarmless(type: number, body: DataView, deviceName: (index: number) => string): boolean;
}

const SUBSCRIPTIONS: readonly Subscription[] = [
  {
    // NETLINK_ROUTE: links, neighbours and forwarding entries, IPv4 and IPv6 addresses.
    protocol: 0,
    groups: 0x1 | 0x4 | 0x10 | 0x100,
    // Neighbours come and go all the time, but fleet's own entries are all on its VXLAN devices.
    isHarmless: (type, body, deviceName) =>
      type === RTM_NEWADDR ? isFloating(body) : (type === RTM_NEWNEIGH || type === RTM_DELNEIGH) &&
        !deviceName(body.getInt32(4, true)).startsWith("flx-"),
  },
  {
    // NETLINK_NETFILTER: nftables, which also holds the rules of a modern iptables.
    protocol: 12,
    groups: 0x40,
    isHarmless: (type) => type === NFT_NEW_GENERATION,
  },
  // NETLINK_XFRM: the associations and policies of encrypted networks.
  { protocol: 6, groups: 0x4 | 0x8, optional: true, isHarmless: () => false },
];

/** A floating address is renewed every two seconds. It is a /32 that is never preferred. */
const isFloating = (ifaddrmsg: DataView): boolean =>
  ifaddrmsg.getUint8(1) === 32 && (ifaddrmsg.getUint8(2) & IFA_F_DEPRECATED) !== 0;

const aligned = (size: number): number => (size + 3) & ~3;

type Libc = ReturnType<typeof openLibc>;

function openLibc() {
  return Deno.dlopen("libc.so.6", {
    socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
    bind: { parameters: ["i32", "buffer", "u32"], result: "i32" },
    recv: { parameters: ["i32", "buffer", "usize", "i32"], result: "isize" },
    close: { parameters: ["i32"], result: "i32" },
    if_indextoname: { parameters: ["u32", "buffer"], result: "pointer" },
  });
}

export class KernelChanges {
  readonly #libc: Libc;
  readonly #sockets = new Map<number, Subscription>();
  readonly #buffer = new Uint8Array(READ_BYTES);
  #ipvs = ipvsServices();

  private constructor(libc: Libc) {
    this.#libc = libc;
  }

  /** Starts watching. Returns undefined if this machine cannot report all changes. */
  static watch(): KernelChanges | undefined {
    // The legacy iptables sends no notifications.
    if (/^filter$/m.test(textOrEmpty("/proc/net/ip_tables_names"))) return undefined;
    let changes: KernelChanges;
    try {
      changes = new KernelChanges(openLibc());
    } catch {
      // This machine has no glibc.
      return undefined;
    }
    if (SUBSCRIPTIONS.every((one) => changes.#subscribe(one) || one.optional)) return changes;
    changes.close();
  }

  /** Whether anything may have changed since the watch began, or since the last call. */
  hasChanged(): boolean {
    const before = this.#ipvs;
    this.#ipvs = ipvsServices();
    let changed = before !== this.#ipvs;
    for (const [socket, subscription] of this.#sockets) {
      changed = this.#drain(socket, subscription) || changed;
    }
    return changed;
  }

  close(): void {
    for (const socket of this.#sockets.keys()) this.#libc.symbols.close(socket);
    this.#sockets.clear();
    this.#libc.close();
  }

  #subscribe(subscription: Subscription): boolean {
    const { socket, bind, close } = this.#libc.symbols;
    const opened = socket(AF_NETLINK, SOCKET_TYPE, subscription.protocol);
    if (opened < 0) return false;
    // A `sockaddr_nl`: the family, a port that the kernel chooses, and the groups.
    const address = new Uint32Array([AF_NETLINK, 0, subscription.groups]);
    if (bind(opened, address, address.byteLength) < 0) {
      close(opened);
      return false;
    }
    this.#sockets.set(opened, subscription);
    return true;
  }

  /** Reads all waiting notifications. Returns true if one of them matters, or if some were lost. */
  #drain(socket: number, subscription: Subscription): boolean {
    const read = () => Number(this.#libc.symbols.recv(socket, this.#buffer, BigInt(READ_BYTES), 0));
    let changed = false;
    for (let reads = 0; reads < MAX_READS; reads++) {
      const length = read();
      if (length >= 0) changed ||= this.#matters(length, subscription);
      // A read fails when the socket is empty, but also once after it has overflowed.
      else if (read() < 0) return changed;
      else changed = true;
    }
    return true;
  }

  #matters(length: number, { isHarmless }: Subscription): boolean {
    const view = new DataView(this.#buffer.buffer);
    for (let at = 0; at + HEAD_BYTES <= length;) {
      const size = view.getUint32(at, true);
      if (size < HEAD_BYTES || at + size > length) return true;
      const body = new DataView(view.buffer, at + HEAD_BYTES);
      if (!isHarmless(view.getUint16(at + 4, true), body, (i) => this.#deviceName(i))) return true;
      at += aligned(size);
    }
    return false;
  }

  /** Empty if the device is gone; its removal has a notification of its own. */
  #deviceName(index: number): string {
    const name = new Uint8Array(MAX_NAME_BYTES);
    this.#libc.symbols.if_indextoname(index, name);
    return String.fromCharCode(...name.subarray(0, name.indexOf(0)));
  }
}

/** IPVS sends no notifications, so its table is compared, without the counts of connections. */
function ipvsServices(): string {
  // The file exists only while its kernel module is loaded.
  return textOrEmpty("/proc/net/ip_vs").replace(/^( +-> \S+ +\S+ +\d+) .*$/gm, "$1");
}
