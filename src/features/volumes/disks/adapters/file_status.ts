/** What the kernel knows about an entry of a folder, from statx(2). */
import type { BytePath } from "./byte_paths.ts";
import { AT, AT_FDCWD, briefText, cText, libc, libcInThread, scratch, SYS_STATX } from "./libc.ts";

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

const scratchView = new DataView(scratch.buffer, scratch.byteOffset, STATX_BYTES);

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
  // The cache of FUSE keeps an old size after a write through another name of the file.
  const flags = AT.NO_FOLLOW | AT.EMPTY_PATH | AT.FORCE_SYNC;
  const result = libc.statx(SYS_STATX, fd, briefText(name), flags, BASIC_FIELDS, scratch);
  return result < 0 ? result : decodeStatus(scratchView);
}

/**
 * Like `lstat`, or `stat` with `follows`. Undefined if the path is missing or cannot be examined.
 * Never asks a server, so a network share that hangs does not block it.
 */
export async function statusOf(
  path: BytePath,
  { follows = false }: { readonly follows?: boolean } = {},
): Promise<Status | undefined> {
  const bytes = new Uint8Array(STATX_BYTES);
  const flags = AT.DONT_SYNC | (follows ? 0 : AT.NO_FOLLOW);
  const entry = cText(path);
  const result = await libcInThread.statx(SYS_STATX, AT_FDCWD, entry, flags, BASIC_FIELDS, bytes);
  return result < 0 ? undefined : decodeStatus(new DataView(bytes.buffer));
}

function decodeStatus(view: DataView): Status {
  const mode = view.getUint16(OFFSET.mode, true);
  const type = TYPES[mode & TYPE_BITS] ?? "other";
  const inode = String(view.getBigUint64(OFFSET.inode, true));
  const entryBytes = longAt(view, OFFSET.size);
  const size = type === "file" ? entryBytes : 0;
  const ctimeSeconds = longAt(view, OFFSET.ctime);
  return {
    type,
    mode,
    uid: view.getUint32(OFFSET.uid, true),
    gid: view.getUint32(OFFSET.gid, true),
    mtime: timeAt(view, OFFSET.mtime),
    inode,
    id: `${deviceAt(view, OFFSET.disk)}:${inode}`,
    stamp: `${inode} ${timeAt(view, OFFSET.ctime)} ${size}`,
    ctimeMs: 1_000 * ctimeSeconds + view.getUint32(OFFSET.ctime + 8, true) / 1e6,
    size,
    entryBytes,
    diskBytes: 512 * longAt(view, OFFSET.blocks),
    links: type === "folder" ? 1 : view.getUint32(OFFSET.links, true),
    device: deviceAt(view, OFFSET.ownDevice),
  };
}

/** A signed number of 64 bits. It is exact for any size, and for 280 million years. */
const longAt = (view: DataView, offset: number): number =>
  view.getInt32(offset + 4, true) * 2 ** 32 + view.getUint32(offset, true);

const timeAt = (view: DataView, offset: number): string =>
  `${longAt(view, offset)}.${view.getUint32(offset + 8, true)}`;

/** Joins a major and a minor number as makedev(3) does. */
function deviceAt(view: DataView, offset: number): number {
  const major = view.getUint32(offset, true);
  const minor = view.getUint32(offset + 4, true);
  return (minor & 0xff) + major * 0x100 + (minor >>> 8) * 0x10_0000;
}
