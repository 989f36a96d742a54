/** Reads and sets the owner, mode, time and attributes of a file or folder through its descriptor. */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { type BytePath, textPath } from "./byte_paths.ts";
import { type Status, statusIn } from "./file_status.ts";
import { cText, ERRNO, errorText, libc, scratch, SCRATCH_BYTES, scratchText } from "./libc.ts";
import { isLocationAttribute } from "./location_attributes.ts";

/** The answers of a file system without owners or attributes, such as exFAT. */
export const UNSUPPORTED = [ERRNO.EPERM, ERRNO.ENOTTY, ERRNO.ENOSYS, ERRNO.ENOTSUP];

export interface Owner {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

export interface FolderFacts extends Owner {
  /** Seconds, a dot, and nine digits. */
  readonly mtime: string;
}

/** Pads the nanoseconds, so that the time reads as a decimal number. */
export function decimalMtime({ mtime }: Status): string {
  const [seconds, nanoseconds] = mtime.split(".");
  return `${seconds}.${nanoseconds!.padStart(9, "0")}`;
}

/** libc takes seconds and nanoseconds twice: for the access time, and for the mtime. */
export function timesOf(mtime: string): BigInt64Array<ArrayBuffer> {
  const time = mtime.split(".").map(BigInt);
  return new BigInt64Array([...time, ...time]);
}

/**
 * A file or folder that stays the same one, whatever happens to its name. A failed call throws a
 * FleetError that names it.
 */
export class OpenEntry {
  protected readonly fd: number;
  /** Only for messages. */
  protected readonly path: BytePath;

  /** Takes over the descriptor, and closes it when disposed. */
  constructor(fd: number, path: BytePath) {
    this.fd = fd;
    this.path = path;
  }

  [Symbol.dispose](): void {
    libc.close(this.fd);
  }

  /** A path in `/proc` that leads to this entry. */
  get handle(): string {
    return `/proc/self/fd/${this.fd}`;
  }

  get mtime(): string {
    const status = statusIn(this.fd, "");
    if (typeof status === "number") throw this.failure(errorText(-status));
    return decimalMtime(status);
  }

  set mtime(text: string) {
    this.check(libc.futimens(this.fd, timesOf(text)), { allowed: UNSUPPORTED });
  }

  setOwner({ uid, gid, mode }: Owner): void {
    this.check(libc.fchown(this.fd, uid, gid), { allowed: UNSUPPORTED });
    this.check(libc.fchmod(this.fd, mode & 0o7777), { allowed: UNSUPPORTED });
  }

  setFacts(facts: FolderFacts): void {
    this.setOwner(facts);
    this.mtime = facts.mtime;
  }

  /** Takes these facts, and the extended attributes of `from`. */
  takeFacts(facts: FolderFacts, from: OpenEntry): void {
    // A change of the owner removes capabilities, so the attributes come after it.
    this.setFacts(facts);
    this.setAttributes(from);
  }

  /** Replaces the extended attributes and access lists by those of `from`, or by none. */
  setAttributes(from: OpenEntry | undefined): void {
    const wanted = from ? from.#attributeNames() : [];
    for (const attribute of this.#attributeNames().filter((name) => !wanted.includes(name))) {
      const result = libc.fremovexattr(this.fd, cText(attribute));
      this.check(result, { allowed: [ERRNO.ENODATA, ...UNSUPPORTED] });
    }
    if (!from) return;
    for (const attribute of wanted) this.#copyAttribute(attribute, from);
  }

  /** Whether {@link setAttributes} with `other` would change nothing. */
  hasAttributesOf(other: OpenEntry): boolean {
    const names = this.#attributeNames();
    return names.length === other.#attributeNames().length &&
      names.every((name) => {
        const value = this.#attribute(name);
        return value !== undefined && value === other.#attribute(name);
      });
  }

  #attribute(name: string): BytePath | undefined {
    const size = libc.fgetxattr(this.fd, cText(name), scratch, SCRATCH_BYTES);
    return size < 0 ? undefined : scratchText(size);
  }

  /** The value passes through libc's buffer `scratch`. */
  #copyAttribute(attribute: string, from: OpenEntry): void {
    const name = cText(attribute);
    const size = libc.fgetxattr(from.fd, name, scratch, SCRATCH_BYTES);
    if (!from.check(size, { allowed: [ERRNO.ENODATA] })) return;
    this.check(libc.fsetxattr(this.fd, name, scratch, BigInt(size), 0), { allowed: UNSUPPORTED });
  }

  #attributeNames(): string[] {
    const size = libc.flistxattr(this.fd, scratch, SCRATCH_BYTES);
    if (!this.check(size, { allowed: UNSUPPORTED })) return [];
    return scratchText(size).split("\0")
      .filter((name) => name !== "" && !isLocationAttribute(name));
  }

  /**
   * Returns whether a call of libc has succeeded. A negative `result` is an error number, and throws
   * unless it is `allowed`. `name` is the folder's entry that the call was about.
   */
  protected check(
    result: number,
    { name, allowed = [] }: { readonly name?: BytePath; readonly allowed?: readonly number[] },
  ): boolean {
    if (result >= 0) return true;
    const code = -result;
    if (allowed.includes(code)) return false;
    const hint = code === ERRNO.EPERM
      ? "; if it or its folder is append-only, run chattr -a on that"
      : "";
    throw this.failure(errorText(code) + hint, name);
  }

  protected failure(reason: string, name: BytePath = ""): FleetError {
    const path = textPath(`${this.path}/${name}`);
    return new FleetError("unavailable", withCause(`${path} cannot be replaced`, reason.trim()));
  }
}
