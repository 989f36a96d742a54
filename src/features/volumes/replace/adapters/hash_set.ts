/**
 * A compact set of texts, such as the paths of all files of a volume whose data is replaced. It
 * keeps a sorted array of 64-bit hashes, so it cannot list its members.
 */
import { hash } from "node:crypto";

/** The hash is read as text, because the runtime frees a million small buffers too late. */
const hashOf = (text: string): bigint => BigInt(`0x${hash("sha1", text).slice(0, 16)}`);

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
