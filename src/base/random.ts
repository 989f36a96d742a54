/**
 * A source of random numbers. The real implementation is in `src/adapters/host/`; a seeded
 * implementation is below.
 */
export interface Random {
  /** A float in [0, 1). */
  float(): number;
  bytes(n: number): Uint8Array;
}

/** An integer in [0, bound). */
export function randomInt(random: Random, bound: number): number {
  return Math.floor(random.float() * bound);
}

/**
 * A generator that gives the same numbers for the same seed (sfc32, Chris Doty-Humphrey's "small
 * fast counting" design). For simulation and jitter only, never for keys.
 */
export class SeededRandom implements Random {
  #a: number;
  #b: number;
  #c: number;
  #counter = 1;
  constructor(seed: number) {
    this.#a = 0x9e3779b9 ^ seed;
    this.#b = 0x243f6a88 ^ Math.imul(seed, 0x85ebca6b);
    this.#c = 0xb7e15162 ^ (seed >>> 3);
    for (let i = 0; i < 16; i++) this.uint32();
  }
  uint32(): number {
    const t = (this.#a + this.#b + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + t) | 0;
    return t >>> 0;
  }
  float(): number {
    return this.uint32() / 4294967296;
  }
  bytes(n: number): Uint8Array {
    const out = new Uint8Array(n);
    for (let i = 0; i < n; i++) out[i] = this.uint32() & 0xff;
    return out;
  }
}
