/**
 * Opens, creates, renames and removes a folder's entries through its descriptor, so that a symbolic
 * link cannot lead a write elsewhere.
 */
import { Buffer } from "node:buffer";
import { outputOf } from "@/src/adapters/host/child_output.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { type BytePath, bytePath } from "./byte_paths.ts";
import { moveCommand } from "./coreutils.ts";
import { statusIn } from "./file_status.ts";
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
import { decimalMtime, type FolderFacts, OpenEntry, timesOf, UNSUPPORTED } from "./open_entry.ts";

const FOLDER_FLAGS = OPEN.DIRECTORY | OPEN.NO_FOLLOW | OPEN.CLOSE_ON_EXEC;
/** Such a descriptor pins an entry, and opens no device or pipe. */
const PIN_FLAGS = OPEN.PATH | OPEN.NO_FOLLOW | OPEN.CLOSE_ON_EXEC;
/** With `NEW`, a link in the file's place is an error. */
const CREATE_FLAGS = OPEN.WRITE | OPEN.NEW | OPEN.CLOSE_ON_EXEC;
const W_OK = 2;
const FS_IOC_GETFLAGS = 0x80086601n;
const FS_NOCOW_FL = 0x800000;
const SELINUX_LABEL = "security.selinux";

export interface EntryFacts extends FolderFacts {
  readonly type: "file" | "folder" | "link" | "other";
  readonly size: number;
  readonly inode: bigint;
}

export class OpenFolder extends OpenEntry {
  /** Opens a folder name by name from `/`. A link on the way is an error. */
  static at(path: string): OpenFolder {
    let folder = new OpenFolder(libc.openat(AT_FDCWD, cText("/"), FOLDER_FLAGS, 0), "");
    for (const name of bytePath(path).split("/").filter((name) => name !== "")) {
      using outer = folder;
      folder = outer.#subfolder(name)!;
    }
    return folder;
  }

  // Reading.

  /** The names of the folder's entries, without `.` and `..`. `skipsFiles` can leave some files in. */
  names(options: { readonly skipsFiles?: boolean } = {}): BytePath[] {
    const names = namesAt(this.fd, options);
    if (typeof names === "number") throw this.failure(errorText(-names));
    return names;
  }

  /** Describes an entry, and a link as itself. Undefined if there is none. */
  factsOf(name: BytePath): EntryFacts | undefined {
    const status = statusIn(this.fd, name);
    if (typeof status === "number") {
      this.check(status, { name, allowed: [ERRNO.ENOENT] });
      return undefined;
    }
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

  /** Returns undefined unless the entry is a folder. */
  open(name: BytePath): OpenFolder | undefined {
    return this.#subfolder(name, [ERRNO.ENOENT, ERRNO.ENOTDIR, ERRNO.ELOOP]);
  }

  /** Opens a regular file. It fails for anything else, without opening it. */
  openFile(name: BytePath): OpenEntry {
    using pin = this.#entry(libc.openat(this.fd, cText(name), PIN_FLAGS, 0), name);
    if (!Deno.statSync(pin.handle).isFile) throw this.failure("it has just changed", name);
    return this.#entry(libc.openat(AT_FDCWD, cText(pin.handle), OPEN.CLOSE_ON_EXEC, 0), name);
  }

  /** Where a symbolic link leads. */
  readLink(name: BytePath): BytePath {
    const size = libc.readlinkat(this.fd, cText(name), scratch, SCRATCH_BYTES);
    this.check(size, { name });
    return scratchText(size);
  }

  /**
   * Why not even root can change the entry: its `disk` is read-only, or it has the `attribute`
   * `+i`. Undefined if neither is so.
   */
  lockOf(name: BytePath): "disk" | "attribute" | undefined {
    const result = libc.faccessat(this.fd, cText(name), W_OK, 0);
    if (result === -ERRNO.EROFS) return "disk";
    return result === -ERRNO.EPERM ? "attribute" : undefined;
  }

  /** Whether the folder has Btrfs's attribute `+C`, which files get only when they are created. */
  get isNoCow(): boolean {
    const flags = new Int32Array(2);
    return libc.ioctl(this.fd, FS_IOC_GETFLAGS, flags) === 0 && (flags[0]! & FS_NOCOW_FL) !== 0;
  }

  /** The folder's SELinux label; undefined if it has none. */
  get label(): string | undefined {
    const size = libc.fgetxattr(this.fd, cText(SELINUX_LABEL), scratch, SCRATCH_BYTES);
    return size > 0 ? scratchText(size) : undefined;
  }

  // Creating and changing.

  /** Opens a subfolder, and creates it first if it is missing. */
  ensure(name: BytePath): OpenFolder {
    this.check(libc.mkdirat(this.fd, cText(name), 0o700), { name, allowed: [ERRNO.EEXIST] });
    return this.#subfolder(name)!;
  }

  /** Creates an empty file. It fails if anything has the name. */
  createFile(name: BytePath): OpenEntry {
    return this.#entry(libc.openat(this.fd, cText(name), CREATE_FLAGS, 0o600), name);
  }

  createLink(name: BytePath, target: BytePath, { uid, gid, mtime }: FolderFacts): void {
    const link = cText(name);
    this.check(libc.symlinkat(cText(target), this.fd, link), { name });
    const ifSupported = { name, allowed: UNSUPPORTED };
    this.check(libc.fchownat(this.fd, link, uid, gid, AT.NO_FOLLOW), ifSupported);
    this.check(libc.utimensat(this.fd, link, timesOf(mtime), AT.NO_FOLLOW), ifSupported);
  }

  /** Gives an entry a hard link with the same name in `to`. Returns false if the disk cannot. */
  tryHardLink(name: BytePath, to: OpenFolder): boolean {
    const result = libc.linkat(this.fd, cText(name), to.fd, cText(name), 0);
    return this.check(result, { name, allowed: [ERRNO.EXDEV, ERRNO.EMLINK, ...UNSUPPORTED] });
  }

  /** Gives an entry an SELinux label. If the disk or the policy refuses, it keeps its own. */
  maybeSetLabel(name: BytePath, label: string): void {
    const path = cText(`${this.handle}/${name}`);
    libc.lsetxattr(path, cText(SELINUX_LABEL), cText(label), BigInt(label.length), 0);
  }

  setAttribute(name: BytePath, attribute: BytePath, value: BytePath): void {
    const path = cText(`${this.handle}/${name}`);
    const result = libc.lsetxattr(path, cText(attribute), cText(value), BigInt(value.length), 0);
    this.check(result, { name, allowed: UNSUPPORTED });
  }

  removeAttribute(name: BytePath, attribute: BytePath): void {
    const result = libc.lremovexattr(cText(`${this.handle}/${name}`), cText(attribute));
    this.check(result, { name, allowed: [ERRNO.ENODATA, ...UNSUPPORTED] });
  }

  // Renaming and removing.

  /** Renames an entry over the one in `to`. Returns false if `to` is on another mount. */
  tryRename(name: BytePath, to: OpenFolder, newName: BytePath): boolean {
    const result = libc.renameat(this.fd, cText(name), to.fd, cText(newName));
    return to.check(result, { name: newName, allowed: [ERRNO.EXDEV] });
  }

  /** Renames an entry into the folder `to`, or else copies it. Does nothing if the entry is gone. */
  async move(name: BytePath, to: OpenFolder, newName: BytePath): Promise<void> {
    const result = libc.renameat(this.fd, cText(name), to.fd, cText(newName));
    // Quotas, encrypted folders and pools such as mergerfs can refuse a rename within one mount.
    if (result === -ERRNO.EXDEV) return await this.#moveByCopy(name, to, newName);
    this.check(result, { name, allowed: [ERRNO.ENOENT] });
  }

  removeFile(name: BytePath): void {
    this.check(libc.unlinkat(this.fd, cText(name), 0), { name, allowed: [ERRNO.ENOENT] });
  }

  removeIfEmpty(name: BytePath): void {
    const allowed = [ERRNO.ENOENT, ERRNO.ENOTEMPTY, ERRNO.EEXIST, ERRNO.EBUSY];
    this.check(libc.unlinkat(this.fd, cText(name), AT.REMOVE_FOLDER), { name, allowed });
  }

  /** Returns undefined for the error numbers in `allowed`, and throws for all others. */
  #subfolder(name: BytePath, allowed: readonly number[] = []): OpenFolder | undefined {
    const fd = libc.openat(this.fd, cText(name), FOLDER_FLAGS, 0);
    if (!this.check(fd, { name, allowed })) return undefined;
    return new OpenFolder(fd, `${this.path}/${name}`);
  }

  /** @param fd the result of opening the entry `name` */
  #entry(fd: number, name: BytePath): OpenEntry {
    this.check(fd, { name });
    return new OpenEntry(fd, `${this.path}/${name}`);
  }

  /** Works on the descriptors. The names pass through xargs, because they need not be UTF-8. */
  async #moveByCopy(name: BytePath, to: OpenFolder, newName: BytePath): Promise<void> {
    const args = ["-0", ...await moveCommand()];
    const move = new MeasuredCommand("xargs", { args, stdin: "piped", stderr: "piped" }).spawn();
    // In the child, `/proc/self` is not the agent.
    const fds = `/proc/${Deno.readLinkSync("/proc/self")}/fd`;
    const paths = cText(`${fds}/${this.fd}/${name}\0${fds}/${to.fd}/${newName}`);
    await ReadableStream.from([paths]).pipeTo(move.stdin);
    const { success, stderr } = await outputOf(move);
    if (success) return;
    const firstLine = Buffer.from(stderr).toString().split("\n")[0]!;
    // The message ends with the reason. The rest names paths in `/proc`, which help nobody.
    throw this.failure(firstLine.split(": ").at(-1)!, name);
  }
}
