/**
 * Reads links and extended attributes by their byte paths. The asynchronous functions run in other
 * threads. No function throws, or follows a link at the path's end.
 */
import { Buffer, isAscii } from "node:buffer";
import type { BytePath } from "./byte_paths.ts";
import { AT_FDCWD, cText, libc, libcInThread } from "./libc.ts";

/** The kernel's limit for the target of a link. */
const MAX_TARGET_BYTES = 4_096;
/** The kernel's limit for an attribute, and for the list of their names. */
const MAX_ATTRIBUTE_BYTES = 65_536;

/** A call of libc that fills a buffer, and returns the number of bytes or -1. */
type Read = (buffer: Buffer<ArrayBuffer>, size: bigint) => Promise<number>;

async function readBytes(maxBytes: number, read: Read): Promise<BytePath | undefined> {
  const buffer = Buffer.allocUnsafe(maxBytes);
  const size = await read(buffer, BigInt(maxBytes));
  return size < 0 ? undefined : buffer.toString("latin1", 0, size);
}

export function linkTarget(path: BytePath): Promise<BytePath | undefined> {
  const read: Read = (buffer, size) => libcInThread.readlinkat(AT_FDCWD, cText(path), buffer, size);
  return readBytes(MAX_TARGET_BYTES, read);
}

/** The buffer of {@link hasOnlyAsciiAttributes}. */
let nameList: Buffer<ArrayBuffer> | undefined;

/** Whether the names of all attributes are ASCII. This blocks, so the path must be on a local disk. */
export function hasOnlyAsciiAttributes(path: BytePath): boolean {
  nameList ??= Buffer.alloc(MAX_ATTRIBUTE_BYTES);
  const size = libc.llistxattr(cText(path), nameList, BigInt(MAX_ATTRIBUTE_BYTES));
  return size <= 0 || isAscii(nameList.subarray(0, size));
}

export async function attributeNames(path: BytePath): Promise<BytePath[]> {
  const read: Read = (buffer, size) => libcInThread.llistxattr(cText(path), buffer, size);
  // Most files have no attribute, and so need no buffer.
  const size = await libcInThread.llistxattr(cText(path), null, 0n);
  if (size <= 0) return [];
  // The list can have grown meanwhile.
  const names = await readBytes(size, read) ?? await readBytes(MAX_ATTRIBUTE_BYTES, read) ?? "";
  return names.split("\0").slice(0, -1);
}

export function attributeValue(path: BytePath, name: BytePath): Promise<BytePath | undefined> {
  const read: Read = (buffer, size) =>
    libcInThread.lgetxattr(cText(path), cText(name), buffer, size);
  return readBytes(MAX_ATTRIBUTE_BYTES, read);
}
