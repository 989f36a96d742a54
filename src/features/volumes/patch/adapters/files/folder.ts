/**
 * An open folder, whose names are byte paths. Its entries are read and changed through its
 * descriptor, so that no symbolic link can lead elsewhere.
 */
import { Buffer } from "node:buffer";
import { FleetError } from "@/src/base/errors.ts";
import { type BytePath, bytePath, textPath } from "../../../disks/adapters/byte_paths.ts";
import { isWorkName } from "../../../disks/adapters/work_folder_names.ts";
import { isLocationAttribute } from "../../../disks/adapters/location_attributes.ts";
import {
  AT,
  AT_FDCWD,
  cText,
  ERRNO,
  libc,
  libcInThread,
  namesAt,
  OPEN,
  scratch,
  SCRATCH_BYTES,
  scratchText,
  SYS_MKNODAT,
} from "../../../disks/adapters/libc.ts";
import { check } from "./failed_calls.ts";
import { OpenFile } from "./open_file.ts";
import { type Facts, statusAt } from "./status.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";

const FOLDER_FLAGS = OPEN.DIRECTORY | OPEN.CLOSE_ON_EXEC;
/** In place of nanoseconds, this stands for the present time. */
const UTIME_NOW = (1n << 30n) - 1n;

export class Folder {
  readonly #fd: number;
  /** Only for messages and watches. */
  readonly path: BytePath;

  private constructor(fd: number, path: BytePath) {
    this.#fd = fd;
    this.path = path;
  }

  static at(text: string): Folder {
    const path = bytePath(text);
    const fd = libc.openat(AT_FDCWD, cText(path), FOLDER_FLAGS, 0);
    check(fd, path);
    return new Folder(fd, path === "/" ? "" : path);
  }

  [Symbol.dispose](): void {
    libc.close(this.#fd);
  }

  /** Undefined unless the entry is a folder. */
  open(name: BytePath): Folder | undefined {
    const fd = libc.openat(this.#fd, cText(name), FOLDER_FLAGS | OPEN.NO_FOLLOW, 0);
    const isOpen = this.#check(fd, name, [ERRNO.ENOENT, ERRNO.ENOTDIR, ERRNO.ELOOP]);
    return isOpen ? new Folder(fd, this.#pathOf(name)) : undefined;
  }

  /** The names of all entries, without fleet's work folders. */
  names(): BytePath[] {
    const names = namesAt(this.#fd);
    if (typeof names !== "number") return names.filter((name) => !isWorkName(name));
    check(names, this.path);
    return [];
  }

  status(name: BytePath): Status | undefined {
    return statusAt(this.#fd, name, this.#pathOf(name));
  }

  /** The facts of the entry with this status. An entry that has just vanished gets some of them. */
  facts(name: BytePath, { type, mode, uid, gid, mtime, device }: Status): Facts {
    const facts = { type, mode, uid, gid, mtime, attributes: this.#attributes(name) };
    if (type === "other") return { ...facts, device };
    if (type !== "link") return facts;
    const size = libc.readlinkat(this.#fd, cText(name), scratch, SCRATCH_BYTES);
    const isRead = this.#check(size, name, [ERRNO.ENOENT, ERRNO.EINVAL]);
    return { ...facts, target: isRead ? scratchText(size) : "." };
  }

  setFacts(name: BytePath, { uid, gid, mode, mtime, attributes }: Facts): void {
    const entry = cText(name);
    // A change of the owner removes capabilities and the bit setuid, so it comes first.
    this.#check(libc.fchownat(this.#fd, entry, uid, gid, AT.NO_FOLLOW), name);
    const handle = this.#handleOf(name);
    const wanted = new Set(attributes.map(({ name }) => name));
    // A new entry inherits access lists from its folder.
    for (const unwanted of this.#attributeNames(name).filter((found) => !wanted.has(found))) {
      this.#check(libc.lremovexattr(handle, cText(unwanted)), name);
    }
    for (const attribute of attributes) this.#setAttribute(name, attribute);
    // A symbolic link has no mode of its own, and chmod would follow it.
    if (this.status(name)?.type !== "link") {
      this.#check(libc.fchmodat(this.#fd, entry, mode & 0o7777, 0), name);
    }
    this.#setTime(name, mtime);
  }

  /** Runs `change`, which adds or removes entries, and gives the folder its mtime back. */
  keepingTime<T>(change: () => T): T {
    const { mtime } = this.status("")!;
    try {
      return change();
    } finally {
      this.#setTime(".", mtime);
    }
  }

  /** Opens the entry for reading. Undefined unless it is a file: to open a device has effects. */
  readFile(name: BytePath): OpenFile | undefined {
    const flags = OPEN.PATH | OPEN.NO_FOLLOW | OPEN.CLOSE_ON_EXEC;
    const pin = libc.openat(this.#fd, cText(name), flags, 0);
    if (!this.#check(pin, name, [ERRNO.ENOENT])) return undefined;
    try {
      if (statusAt(pin, "", this.#pathOf(name))?.type !== "file") return undefined;
      const handle = cText(`/proc/self/fd/${pin}`);
      let fd = libc.openat(AT_FDCWD, handle, OPEN.NO_ATIME | OPEN.CLOSE_ON_EXEC, 0);
      // A network share may let only a file's owner keep its access time.
      if (fd === -ERRNO.EPERM) fd = libc.openat(AT_FDCWD, handle, OPEN.CLOSE_ON_EXEC, 0);
      // On FUSE, a file that was removed meanwhile is gone even for its handle.
      return fd === -ERRNO.ENOENT ? undefined : this.#asFile(fd, name);
    } finally {
      libc.close(pin);
    }
  }

  /** Opens a file for writing. With `isNew`, the name must be free. */
  writeFile(name: BytePath, { isNew }: { readonly isNew: boolean }): OpenFile {
    const flags = OPEN.READ_WRITE | OPEN.NO_FOLLOW | OPEN.CLOSE_ON_EXEC | (isNew ? OPEN.NEW : 0);
    return this.#asFile(libc.openat(this.#fd, cText(name), flags, 0o600), name);
  }

  /** A file without a name, which vanishes when it is closed. Undefined if the disk has none. */
  temporaryFile(): OpenFile | undefined {
    const flags = OPEN.TEMPORARY | OPEN.READ_WRITE | FOLDER_FLAGS;
    const fd = libc.openat(this.#fd, cText("."), flags, 0o600);
    return fd < 0 ? undefined : new OpenFile(fd, this.path);
  }

  /** Creates an entry that is no file, without its facts. */
  create(name: BytePath, { type, mode, target = "", device = 0 }: Facts): void {
    if (type === "folder") return this.createFolder(name);
    const result = type === "link"
      ? libc.symlinkat(cText(target), this.#fd, cText(name))
      : libc.mknodat(SYS_MKNODAT, this.#fd, cText(name), mode, device);
    this.#check(result, name);
  }

  createFolder(name: BytePath): void {
    this.#check(libc.mkdirat(this.#fd, cText(name), 0o700), name);
  }

  /** Gives an entry another name. Returns false if that is on another disk, or one too many. */
  link(name: BytePath, to: Folder, newName: BytePath): boolean {
    const result = libc.linkat(this.#fd, cText(name), to.#fd, cText(newName), 0);
    return to.#check(result, newName, [ERRNO.EXDEV, ERRNO.EMLINK]);
  }

  /** Removes an entry. A folder must be empty. */
  remove(name: BytePath, { type }: Status): void {
    this.#check(
      libc.unlinkat(this.#fd, cText(name), type === "folder" ? AT.REMOVE_FOLDER : 0),
      name,
    );
  }

  /** Writes everything on the folder's file system to the disk. Returns false after an error. */
  async flushDisk(): Promise<boolean> {
    return await libcInThread.syncfs(this.#fd) === 0;
  }

  #setTime(name: BytePath, mtime: string): void {
    // Some FUSE file systems ignore an mtime that comes without an access time.
    const times = new BigInt64Array([0n, UTIME_NOW, ...mtime.split(".").map(BigInt)]);
    this.#check(libc.utimensat(this.#fd, cText(name), times, AT.NO_FOLLOW), name);
  }

  #setAttribute(name: BytePath, attribute: Facts["attributes"][number]): void {
    const value = Buffer.from(attribute.value, "latin1");
    const size = BigInt(value.length);
    const result = libc.lsetxattr(this.#handleOf(name), cText(attribute.name), value, size, 0);
    // ext4 has one block for all attributes of a file, and answers more like a full disk.
    if (this.#check(result, name, [ERRNO.ENOSPC, ERRNO.ENOTSUP])) return;
    throw new FleetError(
      "unavailable",
      `${textPath(this.#pathOf(name))} cannot be copied, because this disk does not take its ` +
        `attribute ${textPath(attribute.name)}: remove that from the original, or use another disk`,
    );
  }

  #attributes(name: BytePath): Facts["attributes"] {
    return this.#attributeNames(name).sort().flatMap((attribute) => {
      const size = libc.lgetxattr(this.#handleOf(name), cText(attribute), scratch, SCRATCH_BYTES);
      if (!this.#check(size, name, [ERRNO.ENOENT, ERRNO.ENODATA])) return [];
      return [{ name: attribute, value: scratchText(size) }];
    });
  }

  #attributeNames(name: BytePath): BytePath[] {
    const size = libc.llistxattr(this.#handleOf(name), scratch, SCRATCH_BYTES);
    if (!this.#check(size, name, [ERRNO.ENOENT, ERRNO.ENOTSUP, ERRNO.ENOSYS])) return [];
    return scratchText(size).split("\0")
      .filter((attribute) => attribute !== "" && !isLocationAttribute(attribute));
  }

  /** The calls for attributes take no descriptor of a folder, but this path leads through it. */
  #handleOf(name: BytePath): Buffer<ArrayBuffer> {
    return cText(`/proc/self/fd/${this.#fd}/${name}`);
  }

  #asFile(fd: number, name: BytePath): OpenFile {
    this.#check(fd, name);
    return new OpenFile(fd, this.#pathOf(name));
  }

  #pathOf(name: BytePath): BytePath {
    return `${this.path}/${name}`;
  }

  #check(result: number, name: BytePath, allowed?: readonly number[]): boolean {
    return check(result, this.#pathOf(name), allowed);
  }
}
