/**
 * Reads a file as blocks with their hashes. Two blocks with equal hashes count as equal: with 64
 * bits, a million changed blocks a day miss one in fifty billion years.
 */
import xxhash from "xxhash-wasm";
import { type OpenFile, PIECE_BYTES, type Range } from "./open_file.ts";

/** A changed page of a database costs one block. A gibibyte needs 512 KiB of hashes. */
export const BLOCK_BYTES = 16 * 1024;
/** Stands for a block whose content is unknown. */
export const NO_HASH = 0n;

const { h64Raw } = await xxhash();
const ZEROS = new Uint8Array(BLOCK_BYTES);
const HASH_OF_ZEROS = h64Raw(ZEROS);
/** All readers share it, because a process reads one file at a time. */
const piece = new Uint8Array(PIECE_BYTES);

export const blocksIn = (bytes: number): number => Math.ceil(bytes / BLOCK_BYTES);

export interface Block {
  readonly index: number;
  readonly hash: bigint;
  /** Valid until the next block is read. */
  readonly bytes: Uint8Array;
  /** Whether it has only zeros, in a file with holes. */
  readonly isHole: boolean;
}

/**
 * The blocks of a range, which starts at a block's border.
 * @param beforeRead runs before a piece of the file is read
 */
export function* blocksOf(
  file: OpenFile,
  { start, end }: Range,
  beforeRead?: (piece: Range) => void,
): Generator<Block> {
  const { size, diskBytes } = file.status();
  const hasHoles = diskBytes < size;
  /** No data lies between the present offset and this one. */
  let holeEnd = 0;
  for (let at = start; at < end; at += PIECE_BYTES) {
    const range = { start: at, end: Math.min(at + PIECE_BYTES, end) };
    if (hasHoles && holeEnd <= at) holeEnd = file.dataFrom(at)?.start ?? Infinity;
    const isInHole = holeEnd >= range.end;
    if (!isInHole) {
      beforeRead?.(range);
      file.read(piece.subarray(0, range.end - at), at);
    }
    for (let offset = at; offset < range.end; offset += BLOCK_BYTES) {
      const length = Math.min(BLOCK_BYTES, range.end - offset);
      const from = isInHole ? ZEROS : piece.subarray(offset - at);
      const bytes = from.subarray(0, length);
      const hash = isInHole ? hashOfZeros(length) : h64Raw(bytes);
      const isHole = hasHoles && hash === hashOfZeros(length);
      yield { index: offset / BLOCK_BYTES, hash, bytes, isHole };
    }
  }
}

const hashOfZeros = (length: number): bigint =>
  length === BLOCK_BYTES ? HASH_OF_ZEROS : h64Raw(ZEROS.subarray(0, length));

/** Hashes as they are stored and sent. */
export const bytesOfHashes = (hashes: BigUint64Array<ArrayBuffer>): Uint8Array<ArrayBuffer> =>
  new Uint8Array(hashes.buffer, hashes.byteOffset, hashes.byteLength);

/** It copies the bytes, because they may lie at any offset. */
export const hashesOfBytes = (bytes: Uint8Array): BigUint64Array<ArrayBuffer> =>
  new BigUint64Array(new Uint8Array(bytes).buffer);
