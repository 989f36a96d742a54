/** What the kernel knows about an entry of a folder, from statx(2). */
import { Buffer } from "node:buffer";
import type { BytePath } from "./byte_paths.ts";
import { AT, AT_FDCWD, cText, libc, libcInThread, scratch, SYS_STATX } from "./libc.ts";

const TYPE_BITS = 0o170000;
const TYPES: Readonly<Record<number, Status["type"]>> = {
  0o040000: "folder",
  0o100000: "file",
  0o120000: "link",
};
/** The mask for all classic fields of `struct statx`. */
const BASIC_FIELDS = 0x7ff;
const STATX_BYTES = 256;
const OFFSET = {
  links: 16,
  uid: 20,
  gid: 24,
  mode: 28,
  inode: 32,
  size: 40,
  blocks: 48,
  ctime: 96,
  mtime: 112,
  ownDevice: 128,
  disk: 136,
} as const;

export interface Status {
  /** `other` is a pipe, a socket or a device. */
  readonly type: "folder" | "file" | "link" | "other";
  /** With the bits of the type. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** Seconds, a dot, and the number of nanoseconds, without leading zeros. */
  readonly mtime: string;
  readonly inode: string;
  /** `DEVICE:INODE`, as `walk.ts` reports it. Only the names of one file share it. */
  readonly id: string;
  /** Changes with every change of the entry that changes its ctime. */
  readonly stamp: string;
  readonly ctimeMs: number;
  /** 0 unless it is a file. */
  readonly size: number;
  /** The size that the kernel gives, also for a link or a folder. */
  readonly entryBytes: number;
  readonly diskBytes: number;
  /** The number of its names; 1 for a folder. */
  readonly links: number;
  /** The device that the entry stands for. */
  readonly device: number;
}

/**
 * Describes the entry `name` of the folder `fd`, or `fd` itself if the name is empty. A link is not
 * followed. Returns a negative error number after a failure.
 */
export function statusIn(fd: number, name: BytePath): Status | number {
  const flags = AT.NO_FOLLOW | AT.EMPTY_PATH;
  const result = libc.statx(SYS_STATX, fd, cText(name), flags, BASIC_FIELDS, scratch);
  return result < 0 ? result : decodeStatus(scratch);
}

/**
 * Like `lstat`, or `stat` with `follows`. Undefined if the path is missing or cannot be examined.
 * Never asks a server, so a network share that hangs does not block it.
 */
export async function statusOf(
  path: BytePath,
  { follows = false }: { readonly follows?: boolean } = {},
): Promise<Status | undefined> {
  const bytes = Buffer.alloc(STATX_BYTES);
  const flags = AT.DONT_SYNC | (follows ? 0 : AT.NO_FOLLOW);
  const entry = cText(path);
  const result = await libcInThread.statx(SYS_STATX, AT_FDCWD, entry, flags, BASIC_FIELDS, bytes);
  return result < 0 ? undefined : decodeStatus(bytes);
}

function decodeStatus(bytes: Buffer): Status {
  const mode = bytes.readUInt16LE(OFFSET.mode);
  const type = TYPES[mode & TYPE_BITS] ?? "other";
  const inode = String(bytes.readBigUInt64LE(OFFSET.inode));
  const entryBytes = Number(bytes.readBigUInt64LE(OFFSET.size));
  const size = type === "file" ? entryBytes : 0;
  const ctimeSeconds = Number(bytes.readBigInt64LE(OFFSET.ctime));
  return {
    type,
    mode,
    uid: bytes.readUInt32LE(OFFSET.uid),
    gid: bytes.readUInt32LE(OFFSET.gid),
    mtime: timeAt(bytes, OFFSET.mtime),
    inode,
    id: `${deviceAt(bytes, OFFSET.disk)}:${inode}`,
    stamp: `${inode} ${timeAt(bytes, OFFSET.ctime)} ${size}`,
    ctimeMs: 1_000 * ctimeSeconds + bytes.readUInt32LE(OFFSET.ctime + 8) / 1e6,
    size,
    entryBytes,
    diskBytes: 512 * Number(bytes.readBigUInt64LE(OFFSET.blocks)),
    links: type === "folder" ? 1 : bytes.readUInt32LE(OFFSET.links),
    device: deviceAt(bytes, OFFSET.ownDevice),
  };
}

const timeAt = (bytes: Buffer, offset: number): string =>
  `${bytes.readBigInt64LE(offset)}.${bytes.readUInt32LE(offset + 8)}`;

/** Joins a major and a minor number as makedev(3) does. */
function deviceAt(bytes: Buffer, offset: number): number {
  const major = bytes.readUInt32LE(offset);
  const minor = bytes.readUInt32LE(offset + 4);
  return (minor & 0xff) + major * 0x100 + (minor >>> 8) * 0x10_0000;
}
