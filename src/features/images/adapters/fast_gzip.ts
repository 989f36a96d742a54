import { Buffer } from "node:buffer";
import { deflateRawSync, gzipSync } from "node:zlib";
import { largePieces } from "./pieces.ts";

/** Each block is compressed separately, as one member of the gzip file (RFC 1952, section 2.2). */
const BLOCK_BYTES = 1024 * 1024;
/**
 * This compression is twice as fast as the usual 6. The output for a layer of programs and
 * libraries is 10 % larger.
 */
const LEVEL = 2;
const SAMPLES = 8;
const SAMPLE_BYTES = 2048;
/**
 * A block is stored uncompressed if samples of it compress to more than this fraction of their
 * original size.
 */
const INCOMPRESSIBLE = 0.97;

/**
 * Compresses bytes into a gzip file, favouring speed. Blocks that are compressed already, such as
 * photos and Java archives, are stored as they are: they would take the longest and gain nothing.
 */
export async function* fastGzip(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let isEmpty = true;
  for await (const block of largePieces(bytes, BLOCK_BYTES)) {
    isEmpty = false;
    yield gzipSync(block, { level: isCompressible(block) ? LEVEL : 0, chunkSize: 2 * BLOCK_BYTES });
  }
  if (isEmpty) yield gzipSync(new Uint8Array(0));
}

function isCompressible(block: Uint8Array): boolean {
  if (block.length < BLOCK_BYTES) return true;
  const samples = Buffer.concat(Array.from({ length: SAMPLES }, (_, index) => {
    const start = index * BLOCK_BYTES / SAMPLES;
    return block.subarray(start, start + SAMPLE_BYTES);
  }));
  return deflateRawSync(samples, { level: LEVEL }).length < INCOMPRESSIBLE * samples.length;
}
