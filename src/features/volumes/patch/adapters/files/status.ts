/** What the kernel knows about an entry of a folder, and the part of it that a copy keeps. */
import { type Infer, list, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import { type Status, statusIn } from "../../../disks/adapters/file_status.ts";
import { ERRNO } from "../../../disks/adapters/libc.ts";
import { check } from "./failed_calls.ts";

/** `other` is a pipe, a socket or a device. */
const EntryType = oneOf(["folder", "file", "link", "other"]);
export type EntryType = Infer<typeof EntryType>;

/** All that a copy keeps of an entry, except its content. */
export const Facts = obj({
  type: EntryType,
  /** With the bits of the type. */
  mode: uint,
  uid: uint,
  gid: uint,
  /** Seconds, a dot, and nanoseconds. */
  mtime: str,
  /** The extended attributes, with access lists, sorted by name. */
  attributes: list(obj({ name: str, value: str })),
  /** Where a symbolic link leads. */
  target: opt(str),
  device: opt(uint),
});
export type Facts = Infer<typeof Facts>;

/** A text that is equal for equal facts. */
export const keyOfFacts = ({ mode, uid, gid, mtime, attributes, target, device }: Facts): string =>
  JSON.stringify([mode, uid, gid, mtime, target ?? device, attributes.flatMap(Object.values)]);

/** The mtime in a {@link keyOfFacts}. */
export const mtimeInKey = (key: string): string => JSON.parse(key)[3];

/**
 * Describes the entry `name` of the folder `fd`, or `fd` itself if the name is empty. Undefined if
 * there is no such entry.
 */
export function statusAt(fd: number, name: BytePath, path: BytePath): Status | undefined {
  const status = statusIn(fd, name);
  return typeof status === "number" ? void check(status, path, [ERRNO.ENOENT]) : status;
}
