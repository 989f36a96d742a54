import { Buffer } from "node:buffer";
import { randomBytes, scrypt, timingSafeEqual } from "node:crypto";
import { FleetError } from "@/src/base/errors.ts";
import { Semaphore } from "@/src/base/semaphore.ts";

/** The cost of scrypt (RFC 7914): N is `2 ** logN`. */
interface Cost {
  readonly logN: number;
  readonly r: number;
  readonly p: number;
}

/** Hashing one password at this cost takes 128 MiB and about half a second. */
const COST: Cost = { logN: 17, r: 8, p: 1 };
/** Maximum memory that the cost parameters of a stored hash may require. */
const MAX_MEMORY_BYTES = 256 * 1024 * 1024;
const SALT_BYTES = 16;
const HASH_BYTES = 32;
/** Maximum number of hashes computed concurrently. */
const MAX_RUNNING = 2;
/** Maximum number of queued hashes; further requests are refused. */
const MAX_WAITING = 16;

/** Hashes passwords with scrypt, as `scrypt:LOGN:R:P:SALT:HASH`. */
export class ScryptHasher {
  readonly #cost: Cost;
  readonly #hashing = new Semaphore(MAX_RUNNING);

  constructor(cost: Cost = COST) {
    this.#cost = cost;
  }

  /** @throws FleetError unavailable when {@link MAX_WAITING} hashes are already queued */
  async hash(password: string): Promise<string> {
    const salt = randomBytes(SALT_BYTES);
    const { logN, r, p } = this.#cost;
    const key = await this.#derive(password, salt, this.#cost);
    return ["scrypt", logN, r, p, salt.toString("base64"), key.toString("base64")].join(":");
  }

  /**
   * Whether the password matches the hash. Takes just as long if `hash` is undefined, so that
   * timing does not reveal whether an account exists.
   * @throws FleetError unavailable when {@link MAX_WAITING} hashes are already queued
   */
  async matches(password: string, hash: string | undefined): Promise<boolean> {
    const [kind, logN, r, p, salt = "", known = ""] = (hash ?? "").split(":");
    const cost = { logN: Number(logN), r: Number(r), p: Number(p) };
    const isUsable = kind === "scrypt" && 128 * cost.r * 2 ** cost.logN <= MAX_MEMORY_BYTES;
    const key = await this.#derive(
      password,
      isUsable ? Buffer.from(salt, "base64") : Buffer.alloc(SALT_BYTES),
      isUsable ? cost : this.#cost,
    );
    const expected = Buffer.from(known, "base64");
    return isUsable && expected.length === key.length && timingSafeEqual(expected, key);
  }

  async #derive(password: string, salt: Uint8Array, { logN, r, p }: Cost): Promise<Buffer> {
    if (this.#hashing.waiting >= MAX_WAITING) {
      throw new FleetError("unavailable", "too many people log in at once: try again in a moment");
    }
    return await this.#hashing.run(() =>
      new Promise<Buffer>((resolve, reject) =>
        scrypt(
          password.normalize("NFKC"),
          salt,
          HASH_BYTES,
          { N: 2 ** logN, r, p, maxmem: 2 * MAX_MEMORY_BYTES },
          (error, key) => error ? reject(error) : resolve(key),
        )
      )
    );
  }
}
