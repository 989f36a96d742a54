import { kindOf } from "../../base/errors.ts";
import { open, seal } from "./sealing.ts";

/**
 * Holds the key that encrypts a node's records and, during a key rotation, the previous key. All
 * databases of a node share one instance, so that a new key applies to all of them at once.
 */
export class RecordKeys {
  #current: Uint8Array;
  #previous: Uint8Array | undefined;

  constructor(current: Uint8Array, previous?: Uint8Array) {
    this.#current = current;
    this.#previous = previous;
  }

  get current(): Uint8Array {
    return this.#current;
  }

  /** Undefined when every record uses the current key. */
  get previous(): Uint8Array | undefined {
    return this.#previous;
  }

  /**
   * Makes `next` the key for new records. Records encrypted with the outgoing key remain readable;
   * records encrypted with any older key do not.
   */
  rotate(next: Uint8Array): void {
    this.#previous = this.#current;
    this.#current = next;
  }

  /** Call this when no record uses the previous key any more. */
  forgetPrevious(): void {
    this.#previous = undefined;
  }

  seal(plain: Uint8Array, place: string): Uint8Array {
    return seal(this.#current, plain, place);
  }

  /** @throws FleetError corrupt, in the same cases as `open` in sealing.ts */
  open(record: Uint8Array, place: string): Uint8Array {
    try {
      return open(this.#current, record, place);
    } catch (error) {
      if (this.#previous === undefined || kindOf(error) !== "corrupt") throw error;
      return open(this.#previous, record, place);
    }
  }
}

/** Wraps a raw key in a new `RecordKeys`; returns an existing instance unchanged. */
export function recordKeys(keys: RecordKeys | Uint8Array): RecordKeys {
  return keys instanceof RecordKeys ? keys : new RecordKeys(keys);
}
