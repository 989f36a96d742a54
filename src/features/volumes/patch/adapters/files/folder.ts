/**
 * An open folder, whose names are byte paths. Its entries are read and changed through its
 * descriptor, so that no symbolic link can lead elsewhere.
 */
import { type BytePath, bytePath } from "../../../disks/adapters/byte_paths.ts";
import { isWorkName } from "../../../disks/adapters/work_folder_names.ts";
import {
  AT,
  AT_FDCWD,
  briefText,
  ERRNO,
  libc,
  namesAt,
  OPEN,
  scratch,
  SCRATCH_BYTES,
  scratchText,
  SYS_MKNODAT,
} from "../../../disks/adapters/libc.ts";
import { callsByName, readFacts, writeFacts, writeTime } from "./entry_facts.ts";
import { check } from "./failed_calls.ts";
import { OpenFile } from "./open_file.ts";
import { type Facts, statusAt } from "./status.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";

const FOLDER_FLAGS = OPEN.DIRECTORY | OPEN.CLOSE_ON_EXEC;
const WRITE_FLAGS = OPEN.READ_WRITE | OPEN.NO_FOLLOW | OPEN.CLOSE_ON_EXEC;
/** The folder `/proc/self/fd` stays open, because its path is slow to look up. */
const OWN_DESCRIPTORS = libc.openat(AT_FDCWD, briefText("/proc/self/fd"), FOLDER_FLAGS, 0);

export class Folder {
  readonly #fd: number;
  /** Only for messages and watches. */
  readonly path: BytePath;
  /** Its mtime from before its entries were changed. */
  #keptTime: string | undefined;

  private constructor(fd: number, path: BytePath) {
    this.#fd = fd;
    this.path = path;
  }

  static at(text: string): Folder {
    const path = bytePath(text);
    const fd = libc.openat(AT_FDCWD, briefText(path), FOLDER_FLAGS, 0);
    check(fd, path);
    return new Folder(fd, path === "/" ? "" : path);
  }

  [Symbol.dispose](): void {
    try {
      if (this.#keptTime) writeTime(callsByName(this.#fd, ".", this.path), this.#keptTime);
    } finally {
      libc.close(this.#fd);
    }
  }

  /** Undefined unless the entry is a folder. */
  open(name: BytePath): Folder | undefined {
    const fd = libc.openat(this.#fd, briefText(name), FOLDER_FLAGS | OPEN.NO_FOLLOW, 0);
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
  facts(name: BytePath, status: Status): Facts {
    const { type, device } = status;
    const facts = readFacts(callsByName(this.#fd, name, this.#pathOf(name)), status);
    if (type === "other") return { ...facts, device };
    if (type !== "link") return facts;
    const size = libc.readlinkat(this.#fd, briefText(name), scratch, SCRATCH_BYTES);
    const isRead = this.#check(size, name, [ERRNO.ENOENT, ERRNO.EINVAL]);
    return { ...facts, target: isRead ? scratchText(size) : "." };
  }

  setFacts(name: BytePath, facts: Facts): void {
    writeFacts(callsByName(this.#fd, name, this.#pathOf(name)), facts);
  }

  /** Must come before entries are added or removed. The folder gets its mtime back when it closes. */
  keepTime(): void {
    this.#keptTime ??= this.status("")!.mtime;
  }

  /**
   * Opens the entry for reading. Undefined unless it is a file: to open a device has effects.
   * @param id the only inode that may be opened
   */
  readFile(name: BytePath, id?: string): OpenFile | undefined {
    const flags = OPEN.PATH | OPEN.NO_FOLLOW | OPEN.CLOSE_ON_EXEC;
    const pin = libc.openat(this.#fd, briefText(name), flags, 0);
    if (!this.#check(pin, name, [ERRNO.ENOENT])) return undefined;
    try {
      const status = statusAt(pin, "", this.#pathOf(name));
      if (status?.type !== "file" || (id !== undefined && status.id !== id)) return undefined;
      const handle = briefText(`${pin}`);
      let fd = libc.openat(OWN_DESCRIPTORS, handle, OPEN.NO_ATIME | OPEN.CLOSE_ON_EXEC, 0);
      // A network share may let only a file's owner keep its access time.
      if (fd === -ERRNO.EPERM) fd = libc.openat(OWN_DESCRIPTORS, handle, OPEN.CLOSE_ON_EXEC, 0);
      // On FUSE, a file that was removed meanwhile is gone even for its handle.
      return fd === -ERRNO.ENOENT ? undefined : this.#asFile(fd, name);
    } finally {
      libc.close(pin);
    }
  }

  /** Opens an existing file for writing. */
  writeFile(name: BytePath): OpenFile {
    return this.#asFile(libc.openat(this.#fd, briefText(name), WRITE_FLAGS, 0), name);
  }

  /** Undefined if the name is taken. */
  maybeCreateFile(name: BytePath): OpenFile | undefined {
    const fd = libc.openat(this.#fd, briefText(name), WRITE_FLAGS | OPEN.NEW, 0o600);
    return fd === -ERRNO.EEXIST ? undefined : this.#asFile(fd, name);
  }

  /** A file without a name, which vanishes when it is closed. Undefined if the disk has none. */
  temporaryFile(): OpenFile | undefined {
    const flags = OPEN.TEMPORARY | OPEN.READ_WRITE | FOLDER_FLAGS;
    const fd = libc.openat(this.#fd, briefText("."), flags, 0o600);
    return fd < 0 ? undefined : new OpenFile(fd, this.path);
  }

  /** Creates an entry that is no file, without its facts. */
  create(name: BytePath, { type, mode, target = "", device = 0 }: Facts): void {
    if (type === "folder") return this.createFolder(name);
    const result = type === "link"
      ? libc.symlinkat(briefText(target), this.#fd, briefText(name))
      : libc.mknodat(SYS_MKNODAT, this.#fd, briefText(name), mode, device);
    this.#check(result, name);
  }

  createFolder(name: BytePath): void {
    this.#check(libc.mkdirat(this.#fd, briefText(name), 0o700), name);
  }

  /** Gives an entry another name. Returns false if that is on another disk, or one too many. */
  link(name: BytePath, to: Folder, newName: BytePath): boolean {
    const result = libc.linkat(this.#fd, briefText(name), to.#fd, briefText(newName), 0);
    return to.#check(result, newName, [ERRNO.EXDEV, ERRNO.EMLINK]);
  }

  /** Removes an entry. A folder must be empty. */
  remove(name: BytePath, { type }: Status): void {
    this.#check(
      libc.unlinkat(this.#fd, briefText(name), type === "folder" ? AT.REMOVE_FOLDER : 0),
      name,
    );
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
