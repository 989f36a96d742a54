/**
 * Changes a folder through its file descriptor, so that a symbolic link cannot lead a write
 * elsewhere.
 */
import { Buffer } from "node:buffer";
import { FleetError } from "@/src/base/errors.ts";
import { bytePath, textPath } from "./byte_paths.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { outputOf } from "@/src/adapters/host/child_output.ts";
import { moveCommand } from "./coreutils.ts";
import { isLocationAttribute } from "./location_attributes.ts";
import { type Status, statusIn } from "./file_status.ts";
import {
  AT,
  AT_FDCWD,
  cText,
  ERRNO,
  errorText,
  libc,
  namesAt,
  OPEN,
  scratch,
  SCRATCH_BYTES,
  scratchText,
} from "./libc.ts";

const OPEN_FLAGS = OPEN.DIRECTORY | OPEN.NO_FOLLOW | OPEN.CLOSE_ON_EXEC;
/** Such a descriptor pins an entry, and opens no device or pipe. */
const PIN_FLAGS = OPEN.PATH | OPEN.NO_FOLLOW | OPEN.CLOSE_ON_EXEC;
/** With `NEW`, a link in the file's place is an error. */
const CREATE_FLAGS = OPEN.WRITE | OPEN.NEW | OPEN.CLOSE_ON_EXEC;
const W_OK = 2;
/** The answers of a file system without owners or attributes, such as exFAT. */
const UNSUPPORTED = [ERRNO.EPERM, ERRNO.ENOTTY, ERRNO.ENOSYS, ERRNO.ENOTSUP];
const FS_IOC_GETFLAGS = 0x80086601n;
const FS_NOCOW_FL = 0x800000;
const SELINUX_LABEL = "security.selinux";

/** Pads the nanoseconds, so that the time reads as a decimal number. */
function decimalMtime({ mtime }: Status): string {
  const [seconds, nanoseconds] = mtime.split(".");
  return `${seconds}.${nanoseconds!.padStart(9, "0")}`;
}

/** libc takes seconds and nanoseconds twice: for the access time, and for the mtime. */
function timesOf(mtime: string): BigInt64Array<ArrayBuffer> {
  const time = mtime.split(".").map(BigInt);
  return new BigInt64Array([...time, ...time]);
}

export interface Owner {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

export interface FolderFacts extends Owner {
  /** Seconds, a dot, and nine digits. */
  readonly mtime: string;
}

export interface EntryFacts extends FolderFacts {
  readonly type: "file" | "folder" | "link" | "other";
  readonly size: number;
  readonly inode: bigint;
}

/** A regular file that stays the same one, whatever happens to its name. */
export interface OpenFile extends Disposable {
  /** A path in `/proc` that leads to the file. */
  readonly handle: string;
  /** Gives the file these facts, and the extended attributes of `from`. */
  takeFacts(facts: FolderFacts, from: OpenFile): void;
}

/**
 * All names are byte paths, which have one character for each byte. A failed call throws a
 * FleetError that names the file.
 */
export class OpenFolder {
  readonly #fd: number;
  readonly #path: string;

  private constructor(fd: number, path: string) {
    this.#fd = fd;
    this.#path = path;
  }

  /** Opens a folder name by name from `/`. A link on the way is an error. */
  static at(path: string): OpenFolder {
    let folder = new OpenFolder(libc.openat(AT_FDCWD, cText("/"), OPEN_FLAGS, 0), "");
    for (const name of bytePath(path).split("/").filter((name) => name !== "")) {
      using outer = folder;
      folder = outer.#open(name, [])!;
    }
    return folder;
  }

  [Symbol.dispose](): void {
    libc.close(this.#fd);
  }

  /** Returns undefined unless the entry is a folder. */
  open(name: string): OpenFolder | undefined {
    return this.#open(name, [ERRNO.ENOENT, ERRNO.ENOTDIR, ERRNO.ELOOP]);
  }

  /** Returns undefined for the error numbers in `allowed`, and throws for all others. */
  #open(name: string, allowed: readonly number[]): OpenFolder | undefined {
    const fd = libc.openat(this.#fd, cText(name), OPEN_FLAGS, 0);
    return this.#check(fd, name, allowed) ? new OpenFolder(fd, `${this.#path}/${name}`) : undefined;
  }

  /** Opens a subfolder, and creates it first if it is missing. */
  ensure(name: string): OpenFolder {
    this.#check(libc.mkdirat(this.#fd, cText(name), 0o700), name, [ERRNO.EEXIST]);
    return this.#open(name, [])!;
  }

  /** The names of the folder's entries, without `.` and `..`. */
  names(): string[] {
    const names = namesAt(this.#fd);
    if (typeof names === "number") throw this.#failure("", errorText(-names));
    return names;
  }

  /** Renames an entry into the folder `to`. Does nothing if the entry is gone. */
  async move(name: string, to: OpenFolder, newName: string): Promise<void> {
    const result = libc.renameat(this.#fd, cText(name), to.#fd, cText(newName));
    const isRenamed = this.#check(result, name, [ERRNO.ENOENT, ERRNO.EXDEV]);
    if (isRenamed || result === -ERRNO.ENOENT) return;
    // Quotas, encrypted folders and pools such as mergerfs can refuse a rename within one mount.
    await this.#moveByCopy(name, to, newName);
  }

  /** Runs `mv` on the descriptors. The names pass through xargs, because they need not be UTF-8. */
  async #moveByCopy(name: string, to: OpenFolder, newName: string): Promise<void> {
    const args = ["-0", ...await moveCommand()];
    const mv = new MeasuredCommand("xargs", { args, stdin: "piped", stderr: "piped" }).spawn();
    const fds = `/proc/${Deno.readLinkSync("/proc/self")}/fd`;
    const paths = cText(`${fds}/${this.#fd}/${name}\0${fds}/${to.#fd}/${newName}`);
    await ReadableStream.from([paths]).pipeTo(mv.stdin);
    const { success, stderr } = await outputOf(mv);
    if (success) return;
    const firstLine = Buffer.from(stderr).toString().split("\n")[0]!;
    // mv's message ends with the reason. The rest names paths in `/proc`, which help nobody.
    throw this.#failure(name, firstLine.split(": ").at(-1)!);
  }

  /** A path in `/proc` that leads to this folder, whatever happens to its name. */
  get handle(): string {
    return `/proc/self/fd/${this.#fd}`;
  }

  /** Describes an entry, and a link as itself. Undefined if there is none. */
  factsOf(name: string): EntryFacts | undefined {
    const status = statusIn(this.#fd, name);
    if (typeof status === "number") return void this.#check(status, name, [ERRNO.ENOENT]);
    return {
      type: status.type,
      uid: status.uid,
      gid: status.gid,
      mode: status.mode & 0o7777,
      inode: BigInt(status.inode),
      size: status.entryBytes,
      mtime: decimalMtime(status),
    };
  }

  /** Opens a regular file. It fails for anything else, without opening it. */
  openFile(name: string): OpenFile {
    const pin = libc.openat(this.#fd, cText(name), PIN_FLAGS, 0);
    this.#check(pin, name, []);
    try {
      const handle = `/proc/self/fd/${pin}`;
      if (!Deno.statSync(handle).isFile) throw this.#failure(name, "it has just changed");
      return this.#asFile(libc.openat(AT_FDCWD, cText(handle), OPEN.CLOSE_ON_EXEC, 0), name);
    } finally {
      libc.close(pin);
    }
  }

  /** Creates an empty file. It fails if anything has the name. */
  createFile(name: string): OpenFile {
    return this.#asFile(libc.openat(this.#fd, cText(name), CREATE_FLAGS, 0o600), name);
  }

  /** The calls for owners and attributes work on any descriptor, so files use this class too. */
  #asFile(fd: number, name: string): OpenFile {
    this.#check(fd, name, []);
    return new OpenFolder(fd, `${this.#path}/${name}`);
  }

  takeFacts(facts: FolderFacts, from: OpenFile): void {
    // A change of the owner removes capabilities, so the attributes come after it.
    this.setFacts(facts);
    this.setAttributes(from as OpenFolder);
  }

  /** Where a symbolic link leads. */
  readLink(name: string): string {
    const size = libc.readlinkat(this.#fd, cText(name), scratch, SCRATCH_BYTES);
    this.#check(size, name, []);
    return scratchText(size);
  }

  createLink(name: string, target: string, { uid, gid, mtime }: FolderFacts): void {
    const link = cText(name);
    this.#check(libc.symlinkat(cText(target), this.#fd, link), name, []);
    this.#check(libc.fchownat(this.#fd, link, uid, gid, AT.NO_FOLLOW), name, UNSUPPORTED);
    const result = libc.utimensat(this.#fd, link, timesOf(mtime), AT.NO_FOLLOW);
    this.#check(result, name, UNSUPPORTED);
  }

  /** Renames an entry over the one in `to`. Returns false if `to` is on another mount. */
  tryRename(name: string, to: OpenFolder, newName: string): boolean {
    const result = libc.renameat(this.#fd, cText(name), to.#fd, cText(newName));
    return to.#check(result, newName, [ERRNO.EXDEV]);
  }

  /** Gives an entry a hard link with the same name in `to`. Returns false if the disk cannot. */
  tryHardLink(name: string, to: OpenFolder): boolean {
    const result = libc.linkat(this.#fd, cText(name), to.#fd, cText(name), 0);
    return this.#check(result, name, [ERRNO.EXDEV, ERRNO.EMLINK, ...UNSUPPORTED]);
  }

  removeFile(name: string): void {
    this.#check(libc.unlinkat(this.#fd, cText(name), 0), name, [ERRNO.ENOENT]);
  }

  removeIfEmpty(name: string): void {
    const allowed = [ERRNO.ENOENT, ERRNO.ENOTEMPTY, ERRNO.EEXIST, ERRNO.EBUSY];
    this.#check(libc.unlinkat(this.#fd, cText(name), AT.REMOVE_FOLDER), name, allowed);
  }

  /**
   * Why not even root can change the entry: its `disk` is read-only, or it has the `attribute`
   * `+i`. Undefined if neither is so.
   */
  lockOf(name: string): "disk" | "attribute" | undefined {
    const result = libc.faccessat(this.#fd, cText(name), W_OK, 0);
    if (result === -ERRNO.EROFS) return "disk";
    return result === -ERRNO.EPERM ? "attribute" : undefined;
  }

  /** Whether the folder has Btrfs's attribute `+C`, which files get only when they are created. */
  get isNoCow(): boolean {
    const flags = new Int32Array(2);
    return libc.ioctl(this.#fd, FS_IOC_GETFLAGS, flags) === 0 && (flags[0]! & FS_NOCOW_FL) !== 0;
  }

  setOwner({ uid, gid, mode }: Owner): void {
    this.#check(libc.fchown(this.#fd, uid, gid), "", UNSUPPORTED);
    this.#check(libc.fchmod(this.#fd, mode & 0o7777), "", UNSUPPORTED);
  }

  setFacts(facts: FolderFacts): void {
    this.setOwner(facts);
    this.mtime = facts.mtime;
  }

  get mtime(): string {
    const status = statusIn(this.#fd, "");
    if (typeof status === "number") throw this.#failure("", errorText(-status));
    return decimalMtime(status);
  }

  set mtime(text: string) {
    this.#check(libc.futimens(this.#fd, timesOf(text)), "", UNSUPPORTED);
  }

  /** Replaces the extended attributes and access lists by those of `from`, or by none. */
  setAttributes(from: OpenFolder | undefined): void {
    const wanted = from ? from.#attributeNames() : [];
    for (const name of this.#attributeNames().filter((name) => !wanted.includes(name))) {
      this.#check(libc.fremovexattr(this.#fd, cText(name)), "", [ERRNO.ENODATA, ...UNSUPPORTED]);
    }
    for (const name of wanted.map(cText)) {
      const size = libc.fgetxattr(from!.#fd, name, scratch, SCRATCH_BYTES);
      if (!from!.#check(size, "", [ERRNO.ENODATA])) continue;
      this.#check(libc.fsetxattr(this.#fd, name, scratch, BigInt(size), 0), "", UNSUPPORTED);
    }
  }

  /** The folder's SELinux label; undefined if it has none. */
  get label(): string | undefined {
    const size = libc.fgetxattr(this.#fd, cText(SELINUX_LABEL), scratch, SCRATCH_BYTES);
    return size > 0 ? scratchText(size) : undefined;
  }

  /** Gives an entry an SELinux label. If the disk or the policy refuses, it keeps its own. */
  maybeSetLabel(name: string, label: string): void {
    const path = cText(`/proc/self/fd/${this.#fd}/${name}`);
    libc.lsetxattr(path, cText(SELINUX_LABEL), cText(label), BigInt(label.length), 0);
  }

  #attributeNames(): string[] {
    const size = libc.flistxattr(this.#fd, scratch, SCRATCH_BYTES);
    if (!this.#check(size, "", UNSUPPORTED)) return [];
    return scratchText(size).split("\0")
      .filter((name) => name !== "" && !isLocationAttribute(name));
  }

  /**
   * Returns whether a call of libc has succeeded. A negative `result` is a failure, and throws
   * unless its error number is in `allowed`.
   * @param name the entry to name in the error, or "" for the folder itself
   */
  #check(result: number, name: string, allowed: readonly number[]): boolean {
    if (result >= 0) return true;
    const code = -result;
    if (allowed.includes(code)) return false;
    const reason = errorText(code);
    const hint = code === ERRNO.EPERM
      ? "; if it or its folder is append-only, run chattr -a on that"
      : "";
    throw this.#failure(name, reason + hint);
  }

  #failure(name: string, reason: string): FleetError {
    const path = textPath(`${this.#path}/${name}`);
    return new FleetError("unavailable", `${path} cannot be replaced: ${reason.trim()}`);
  }
}
