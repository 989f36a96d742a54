/** Reads and sets the facts of an entry, by its name in an open folder or by its own descriptor. */
import { Buffer } from "node:buffer";
import { FleetError } from "@/src/base/errors.ts";
import { type BytePath, textPath } from "../../../disks/adapters/byte_paths.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";
import {
  AT,
  briefText,
  ERRNO,
  libc,
  scratch,
  SCRATCH_BYTES,
  scratchText,
} from "../../../disks/adapters/libc.ts";
import { isLocationAttribute } from "../../../disks/adapters/location_attributes.ts";
import { check } from "./failed_calls.ts";
import { type Facts, statusAt } from "./status.ts";

/** In place of nanoseconds, this stands for the present time. */
const UTIME_NOW = (1n << 30n) - 1n;
/** Some FUSE file systems ignore an mtime that comes without an access time. */
const times = BigInt64Array.of(0n, UTIME_NOW, 0n, 0n);

type Bytes = Uint8Array<ArrayBuffer>;

/** The C library's calls for one entry. Lists and values arrive in `scratch`. */
interface EntryCalls {
  /** Only for messages. */
  readonly path: BytePath;
  readonly setOwner: (uid: number, gid: number) => number;
  readonly setMode: (mode: number) => number;
  /** Takes them from `times`. */
  readonly setTimes: () => number;
  readonly listAttributes: () => number;
  readonly getAttribute: (key: Bytes) => number;
  readonly setAttribute: (key: Bytes, value: Bytes) => number;
  readonly removeAttribute: (key: Bytes) => number;
}

/** No call follows a symbolic link. */
export function callsByName(folder: number, name: BytePath, path: BytePath): EntryCalls {
  // The calls for attributes take no descriptor of a folder, but this path leads through it.
  const handle = () => briefText(`/proc/self/fd/${folder}/${name}`);
  // A symbolic link has no mode of its own, and chmod would follow it.
  const isLink = () => statusAt(folder, name, path)?.type === "link";
  return {
    path,
    setOwner: (uid, gid) => libc.fchownat(folder, briefText(name), uid, gid, AT.NO_FOLLOW),
    setMode: (mode) => isLink() ? 0 : libc.fchmodat(folder, briefText(name), mode, 0),
    setTimes: () => libc.utimensat(folder, briefText(name), times, AT.NO_FOLLOW),
    listAttributes: () => libc.llistxattr(handle(), scratch, SCRATCH_BYTES),
    getAttribute: (key) => libc.lgetxattr(handle(), key, scratch, SCRATCH_BYTES),
    setAttribute: (key, value) => libc.lsetxattr(handle(), key, value, BigInt(value.length), 0),
    removeAttribute: (key) => libc.lremovexattr(handle(), key),
  };
}

/** These look up no path, which makes them several times faster. */
export const callsByDescriptor = (fd: number, path: BytePath): EntryCalls => ({
  path,
  setOwner: (uid, gid) => libc.fchown(fd, uid, gid),
  setMode: (mode) => libc.fchmod(fd, mode),
  setTimes: () => libc.futimens(fd, times),
  listAttributes: () => libc.flistxattr(fd, scratch, SCRATCH_BYTES),
  getAttribute: (key) => libc.fgetxattr(fd, key, scratch, SCRATCH_BYTES),
  setAttribute: (key, value) => libc.fsetxattr(fd, key, value, BigInt(value.length), 0),
  removeAttribute: (key) => libc.fremovexattr(fd, key),
});

/** The facts that every type of entry has. An entry that has just vanished gets some of them. */
export function readFacts(entry: EntryCalls, { type, mode, uid, gid, mtime }: Status): Facts {
  const attributes = attributeNames(entry).sort().flatMap((name) => {
    const size = entry.getAttribute(briefText(name));
    if (!check(size, entry.path, [ERRNO.ENOENT, ERRNO.ENODATA])) return [];
    return [{ name, value: scratchText(size) }];
  });
  return { type, mode, uid, gid, mtime, attributes };
}

export function writeFacts(entry: EntryCalls, { uid, gid, mode, mtime, attributes }: Facts): void {
  // A change of the owner removes capabilities and the bit setuid, so it comes first.
  check(entry.setOwner(uid, gid), entry.path);
  // A new entry inherits access lists from its folder.
  for (const found of attributeNames(entry)) {
    const isWanted = attributes.some(({ name }) => name === found);
    if (!isWanted) check(entry.removeAttribute(briefText(found)), entry.path);
  }
  for (const attribute of attributes) writeAttribute(entry, attribute);
  check(entry.setMode(mode & 0o7777), entry.path);
  writeTime(entry, mtime);
}

export function writeTime(entry: EntryCalls, mtime: string): void {
  const [seconds, nanoseconds] = mtime.split(".");
  times[2] = BigInt(seconds!);
  times[3] = BigInt(nanoseconds!);
  check(entry.setTimes(), entry.path);
}

function writeAttribute(entry: EntryCalls, { name, value }: Facts["attributes"][number]): void {
  const result = entry.setAttribute(briefText(name), Buffer.from(value, "latin1"));
  // ext4 has one block for all attributes of a file, and answers more like a full disk.
  if (check(result, entry.path, [ERRNO.ENOSPC, ERRNO.ENOTSUP])) return;
  throw new FleetError(
    "unavailable",
    `${textPath(entry.path)} cannot be copied, because this disk does not take its ` +
      `attribute ${textPath(name)}: remove that from the original, or use another disk`,
  );
}

function attributeNames(entry: EntryCalls): BytePath[] {
  const size = entry.listAttributes();
  const isListed = check(size, entry.path, [ERRNO.ENOENT, ERRNO.ENOTSUP, ERRNO.ENOSYS]);
  if (!isListed || size === 0) return [];
  return scratchText(size).split("\0").filter((name) => name !== "" && !isLocationAttribute(name));
}
