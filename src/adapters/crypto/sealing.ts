import { createCipheriv, createDecipheriv } from "node:crypto";
import { FleetError } from "../../base/errors.ts";

/**
 * Encrypted records: AES-256-GCM (NIST SP 800-38D) with a random 96-bit nonce.
 *
 * Random nonces are safe for 2^32 records per key: the probability of a repeated nonce stays below
 * 2^-32 (section 8.3 of the standard). At 5,000 writes a second, a key reaches 2^32 records after
 * ten days. A node's data key may be in use for longer: it lasts as long as the data directory,
 * unless the unlock key changes. The probability of a repeat grows with the square of the record
 * count. With ten times as many records, it is still below 2^-25.
 */
const VERSION = 1;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
export const HEAD_BYTES = 1 + NONCE_BYTES + TAG_BYTES;
export const KEY_BYTES = 32;

const text = new TextEncoder();

/**
 * Returns `version, nonce, tag, ciphertext`. `context` identifies the record and where it is
 * stored. The context is authenticated but not included in the result. Decryption needs the same
 * context, so a record cannot be moved elsewhere.
 */
export function seal(key: Uint8Array, plain: Uint8Array, context: string): Uint8Array {
  const nonce = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
  const cipher = createCipheriv("aes-256-gcm", key, nonce);
  cipher.setAAD(text.encode(context));
  // GCM is a stream cipher: `update` returns the whole ciphertext, and `final` only computes the
  // tag.
  const body = cipher.update(plain);
  cipher.final();
  const out = new Uint8Array(HEAD_BYTES + body.length);
  out[0] = VERSION;
  out.set(nonce, 1);
  out.set(cipher.getAuthTag(), 1 + NONCE_BYTES);
  out.set(body, HEAD_BYTES);
  return out;
}

/**
 * Decrypts a sealed record.
 * @throws FleetError corrupt if the record was changed or truncated, or was sealed with another key
 * or `context`
 */
export function open(key: Uint8Array, record: Uint8Array, context: string): Uint8Array {
  if (record.length < HEAD_BYTES) {
    throw new BrokenSeal(`${context} is damaged: it is too short for a sealed record`);
  }
  if (record[0] !== VERSION) {
    throw new BrokenSeal(
      `${context} is damaged, or a newer fleet wrote it: its format is ${
        record[0]
      }, this fleet knows ${VERSION}`,
    );
  }
  try {
    const nonce = record.subarray(1, 1 + NONCE_BYTES);
    const decipher = createDecipheriv("aes-256-gcm", key, nonce);
    decipher.setAAD(text.encode(context));
    decipher.setAuthTag(record.subarray(1 + NONCE_BYTES, HEAD_BYTES));
    const body = decipher.update(record.subarray(HEAD_BYTES));
    decipher.final();
    return new Uint8Array(body.buffer, body.byteOffset, body.byteLength);
  } catch {
    throw new BrokenSeal(`${context} is damaged or was written with another key`);
  }
}

/** A record does not open. The message names the record, but not the file that holds it. */
export class BrokenSeal extends FleetError {
  constructor(message: string) {
    super("corrupt", message);
  }
}
