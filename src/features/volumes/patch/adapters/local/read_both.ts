/** Reads the same piece of two files, for a comparison. */
import { Buffer } from "node:buffer";
import { type OpenFile, PIECE_BYTES, type Range } from "../files/open_file.ts";

type Bytes = Buffer<ArrayBuffer>;

const firstBytes = Buffer.alloc(PIECE_BYTES);
const secondBytes = Buffer.alloc(PIECE_BYTES);

/** The results are valid until the next call. */
export function readBoth(first: OpenFile, second: OpenFile, { start, end }: Range): [Bytes, Bytes] {
  const one = firstBytes.subarray(0, end - start);
  const other = secondBytes.subarray(0, end - start);
  first.read(one, start);
  second.read(other, start);
  return [one, other];
}
