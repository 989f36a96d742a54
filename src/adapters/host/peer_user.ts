/** Enough for Linux's `struct sockaddr_un`: two bytes for the family, then the path. */
const ADDRESS_BYTES = 112;
const AF_UNIX = 1;
const SOL_SOCKET = 1;
const SO_PEERCRED = 17;
/** Maximum number of cached user names. */
const MAX_NAMES = 256;

const decoder = new TextDecoder();

/** The user at the other end of a connection, as named in the audit log. */
export interface PeerUser {
  readonly name: string;
  /** Call this when the connection closes, to record that the kernel may reuse its descriptor. */
  gone(): void;
}

/**
 * Finds the user at the other end of a unix socket connection, with the kernel's SO_PEERCRED
 * (unix(7)). Deno does not expose a connection's file descriptor, so this class finds the
 * descriptor by searching for one that was newly opened in this process. Call `whoConnected` for
 * every accepted connection before the next one is accepted.
 *
 * The kernel always assigns the lowest free descriptor. So only a small range must be searched:
 * from the lowest free descriptor before the connection was accepted to the lowest free descriptor
 * afterwards.
 */
export class PeerUsers {
  readonly #path: string;
  readonly #libc = openLibc();
  readonly #names = new Map<number, string>();
  /** Inodes of the known connections, by descriptor. */
  #known = new Map<number, string>();
  /** All descriptors below this one are in use, as far as this class knows. */
  #lowestFree = 0;
  /** Number of full scans of the descriptors, for tests. */
  scans = 0;

  constructor(path: string) {
    this.#path = path;
    this.#findAmongAll();
  }

  /**
   * Finds the user of the connection that was accepted last. The name is like `root (uid 0)`, or
   * `somebody on the socket` if the user cannot be determined.
   */
  whoConnected(): PeerUser {
    const free = this.#nextDescriptor();
    const fd = this.#findUpTo(free) ?? this.#findAmongAll();
    this.#lowestFree = free;
    const inode = fd === undefined ? undefined : this.#known.get(fd);
    const uid = fd === undefined ? undefined : this.#uid(fd);
    return {
      name: uid === undefined ? "somebody on the socket" : `${this.#name(uid)} (uid ${uid})`,
      gone: () => {
        if (fd === undefined) return;
        // Another connection may use this descriptor by now.
        if (this.#known.get(fd) === inode) this.#known.delete(fd);
        this.#lowestFree = Math.min(this.#lowestFree, fd);
      },
    };
  }

  close(): void {
    this.#libc?.close();
  }

  /** The lowest free descriptor; 0 if it cannot be determined. */
  #nextDescriptor(): number {
    const fd = this.#libc?.symbols.dup(2) ?? -1;
    if (fd < 0) return 0;
    this.#libc?.symbols.close(fd);
    return fd;
  }

  #findUpTo(free: number): number | undefined {
    for (let fd = this.#lowestFree; fd < free; fd++) {
      if (this.#known.has(fd) || !this.#isOwn(fd)) continue;
      const inode = readLink(`/proc/self/fd/${fd}`);
      if (inode === undefined) continue;
      this.#known.set(fd, inode);
      return fd;
    }
    return undefined;
  }

  /**
   * Scans all open descriptors of this process for connections to the socket. If exactly one
   * connection is new, returns its descriptor.
   */
  #findAmongAll(): number | undefined {
    if (!this.#libc) return undefined;
    this.scans++;
    const present = new Map<number, string>();
    const fresh: number[] = [];
    for (const { name } of Deno.readDirSync("/proc/self/fd")) {
      const fd = Number(name);
      if (!this.#isOwn(fd)) continue;
      const inode = readLink(`/proc/self/fd/${fd}`);
      if (inode === undefined) continue;
      present.set(fd, inode);
      if (this.#known.get(fd) !== inode) fresh.push(fd);
    }
    this.#known = present;
    return fresh.length === 1 ? fresh[0] : undefined;
  }

  /** Whether the descriptor is the listening socket at this path, or a connection to it. */
  #isOwn(fd: number): boolean {
    const address = new Uint8Array(ADDRESS_BYTES);
    const length = new Uint32Array([ADDRESS_BYTES]);
    if (this.#libc?.symbols.getsockname(fd, address, length) !== 0) return false;
    if (address[0] !== AF_UNIX) return false;
    return decoder.decode(address.subarray(2, length[0])).split("\0", 1)[0] === this.#path;
  }

  #uid(fd: number): number | undefined {
    // struct ucred: pid, uid, gid.
    const credentials = new Uint32Array(3);
    const length = new Uint32Array([credentials.byteLength]);
    const code = this.#libc?.symbols.getsockopt(fd, SOL_SOCKET, SO_PEERCRED, credentials, length);
    return code === 0 ? credentials[1] : undefined;
  }

  #name(uid: number): string {
    const known = this.#names.get(uid);
    if (known !== undefined) return known;
    if (this.#names.size >= MAX_NAMES) this.#names.clear();
    const name = userName(uid) ?? "unknown user";
    this.#names.set(uid, name);
    return name;
  }
}

function openLibc() {
  try {
    return Deno.dlopen("libc.so.6", {
      getsockname: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
      dup: { parameters: ["i32"], result: "i32" },
      close: { parameters: ["i32"], result: "i32" },
      getsockopt: { parameters: ["i32", "i32", "i32", "buffer", "buffer"], result: "i32" },
    });
  } catch {
    // The glibc functions could not be loaded, so connecting users cannot be identified.
    return undefined;
  }
}

function readLink(path: string): string | undefined {
  try {
    return Deno.readLinkSync(path);
  } catch {
    return undefined;
  }
}

function userName(uid: number): string | undefined {
  try {
    for (const line of Deno.readTextFileSync("/etc/passwd").split("\n")) {
      const [name, , id] = line.split(":");
      if (name && Number(id) === uid && id !== "") return name;
    }
  } catch {
    // If the file cannot be read, the user is shown as `unknown user`, followed by the uid.
  }
  return undefined;
}
