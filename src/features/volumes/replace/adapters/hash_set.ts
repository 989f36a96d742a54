/**
 * A compact set of texts, such as the paths of all files of a volume whose data is replaced. It
 * keeps a sorted array of 64-bit hashes, so it cannot list its members.
 */
import { sha1 } from "@noble/hashes/legacy.js";

/** A character takes at most this many bytes of UTF-8. */
const MAX_CHAR_BYTES = 3;

// All hashes share these, because the runtime frees a million small objects of its own too late.
const encoder = new TextEncoder();
const textBytes = new Uint8Array(4_096);
const unusedHasher = sha1.create();
const hasher = sha1.create();
const digest = new Uint8Array(sha1.outputLen);
const digestView = new DataView(digest.buffer);

/** The first 8 bytes of the text's SHA-1. Journals and checkpoints store them. */
function hashOf(text: string): bigint {
  unusedHasher._cloneInto(hasher);
  hasher.update(bytesOf(text)).digestInto(digest);
  return digestView.getBigUint64(0);
}

/** The result is valid until the next call. */
function bytesOf(text: string): Uint8Array {
  if (MAX_CHAR_BYTES * text.length > textBytes.length) return encoder.encode(text);
  return textBytes.subarray(0, encoder.encodeInto(text, textBytes).written);
}

/** A set that takes 8 bytes for each text, so that a small machine can hold a million paths. */
export class HashSet {
  #hashes: BigUint64Array;
  #size: number;
  #isSorted = false;

  /** @param stored the {@link bytes} of another set */
  constructor(stored: Uint8Array = new Uint8Array()) {
    this.#hashes = new BigUint64Array(stored.slice().buffer);
    this.#size = this.#hashes.length;
  }

  /** How many texts were added. */
  get size(): number {
    return this.#size;
  }

  /** The set in a form that can be written to a file, and given to the constructor again. */
  get bytes(): Uint8Array {
    return new Uint8Array(this.#hashes.buffer, 0, 8 * this.#size);
  }

  /** Add all texts before the first look-up, because a look-up after an addition sorts the set. */
  add(text: string): void {
    if (this.#size === this.#hashes.length) {
      const larger = new BigUint64Array(2 * this.#size + 64);
      larger.set(this.#hashes);
      this.#hashes = larger;
    }
    this.#hashes[this.#size++] = hashOf(text);
    this.#isSorted = false;
  }

  has(text: string): boolean {
    if (this.#size === 0) return false;
    if (!this.#isSorted) this.#hashes.subarray(0, this.#size).sort();
    this.#isSorted = true;
    const wanted = hashOf(text);
    let low = 0;
    let high = this.#size - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#hashes[middle]! < wanted) low = middle + 1;
      else high = middle;
    }
    return this.#hashes[low] === wanted;
  }
}
