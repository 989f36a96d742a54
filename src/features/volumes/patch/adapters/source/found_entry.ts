/** An entry of the source that is being sent, and its rows in the index. */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import { type Facts, keyOfFacts } from "../files/status.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";
import type { Row } from "./copy_index.ts";
import type { Source } from "./source.ts";

export interface FoundEntry {
  /** An inode is sent with all its names at once. The first is the one that was due. */
  readonly names: readonly BytePath[];
  /** From before its facts and its content were read. */
  readonly status: Status;
  readonly facts: Facts;
  readonly isProven: boolean;
}

export function rowOf(entry: FoundEntry, path: BytePath, copy: string): Row {
  const { type, size, inode, stamp, diskBytes } = entry.status;
  return {
    path,
    type,
    size,
    copy,
    inode,
    stamp,
    facts: keyOfFacts(entry.facts),
    isProven: entry.isProven ? 1 : 0,
    diskBytes: Math.ceil(diskBytes / entry.names.length),
  };
}

/** Notes that the target has the entry. Without `copy`, it has got an inode of its own there. */
export function recordEntry(
  { index }: Source,
  entry: FoundEntry,
  { copy = newCopyName(), hashes }: { copy?: string; hashes?: BigUint64Array<ArrayBuffer> },
): void {
  for (const name of entry.names) index.put(rowOf(entry, name, copy), hashes);
}

const COPY_PREFIX = crypto.getRandomValues(new Uint8Array(6)).toBase64();
let copies = 0;

/** Rising names keep the inserts into the index close together. */
export const newCopyName = (): string => `${COPY_PREFIX}${(copies++).toString(36)}`;
