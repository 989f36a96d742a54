/**
 * A write lease on a file (fcntl(2)): another process that opens the file waits until the lease is
 * released, or for `fs.lease-break-time`, which is 45 s by default.
 */

const O_CLOEXEC = 0o2000000;
const F_SETFD = 2;
const FD_CLOEXEC = 1;
const F_SETSIG = 10;
const F_SETLEASE = 1024;
const F_GETLEASE = 1025;
const F_RDLCK = 0;
const F_WRLCK = 1;
const F_UNLCK = 2;
const SIGURG = 23;

const CALLS = {
  open: { parameters: ["buffer", "i32"], result: "i32" },
  fcntl: { parameters: ["i32", "i32", "i32"], result: "i32" },
  close: { parameters: ["i32"], result: "i32" },
} as const;

export class FileLease implements Disposable {
  readonly #libc = Deno.dlopen("libc.so.6", CALLS);
  readonly #fd: number;

  /** Opens the file, and takes no lease yet. If the file is missing, no lease can be taken. */
  constructor(path: string) {
    this.#fd = this.#libc.symbols.open(new TextEncoder().encode(`${path}\0`), O_CLOEXEC);
  }

  /** Whether the kernel gives this process leases on the file. */
  static isSupported(path: string): boolean {
    using lease = new FileLease(path);
    // Other readers do not prevent a read lease.
    return lease.#set(F_RDLCK);
  }

  /** Takes the lease, or takes it anew. Returns false while another process has the file open. */
  take(): boolean {
    this.#set(F_UNLCK);
    return this.#set(F_WRLCK);
  }

  /** False once another process has begun to open the file. */
  get isUndisturbed(): boolean {
    return this.#fcntl(F_GETLEASE, 0) === F_WRLCK;
  }

  /** While this is set, a new child process keeps the lease beyond the death of this process. */
  setInherited(isInherited: boolean): void {
    this.#fcntl(F_SETFD, isInherited ? 0 : FD_CLOEXEC);
  }

  [Symbol.dispose](): void {
    this.#set(F_UNLCK);
    this.#libc.symbols.close(this.#fd);
    this.#libc.close();
  }

  #set(type: number): boolean {
    // The kernel announces a waiting process with SIGIO, which would end this process. SIGURG is
    // ignored. Each release of the lease resets the choice.
    this.#fcntl(F_SETSIG, SIGURG);
    return this.#fcntl(F_SETLEASE, type) === 0;
  }

  #fcntl(command: number, argument: number): number {
    return this.#libc.symbols.fcntl(this.#fd, command, argument);
  }
}
