/**
 * Docker's API has integers of 64 bits. The model has safe integers of 53 bits. The functions
 * here work on JSON text, because parsing loses the last digits.
 */
import { MAX_CERT_EXPIRY_NS } from "../cluster/cluster.ts";

/** A field with a long integer. It cannot match inside a string, where quotes are escaped. */
const LONG_FIELD = /"(\w{1,64})"\s*:\s*(-?\d{16,20})(?=\s*[,}])/g;
/** Fields whose value only has to differ from the last one. Clients send the clock. */
const COUNTERS = /^(ForceUpdate|ForceRotate)$/i;
/**
 * A long counter is reduced modulo this number. It is not round, so that no round counter becomes
 * 0. It is well below 2^53, so that the counter can still rise.
 */
const COUNTER_MODULUS = 1_000_000_000_000_037n;
/** The only field for which the model has more bits: a year is a common value. */
const CERT_EXPIRY = /^NodeCertExpiry$/i;
const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER);
const MIN_INT64 = -(2n ** 63n);
const MAX_UINT64 = 2n ** 64n - 1n;
const MAX_WARNINGS = 10;

/**
 * Makes the long integers of a spec safe. A counter becomes its remainder, so equal values stay
 * equal and neighbours stay different. Any other value is a limit or a duration that means "no
 * limit", and becomes the nearest safe integer.
 */
export function withSafeIntegers(text: string): { json: string; warnings: string[] } {
  const warnings: string[] = [];
  const json = text.replace(LONG_FIELD, (whole, field: string, digits: string) => {
    const given = BigInt(digits);
    if (Number.isSafeInteger(Number(given))) return whole;
    // The schema refuses these, and names the field's path.
    if (given < MIN_INT64 || given > MAX_UINT64) return whole;
    if (COUNTERS.test(field)) return given < 0n ? whole : `"${field}":${given % COUNTER_MODULUS}`;
    if (CERT_EXPIRY.test(field)) return `"${field}":${Math.min(Number(given), MAX_CERT_EXPIRY_NS)}`;
    const nearest = given < 0n ? -MAX_SAFE : MAX_SAFE;
    if (warnings.length < MAX_WARNINGS) {
      warnings.push(
        `${field} is ${nearest} instead of ${given}, which is beyond fleet's limit (for a duration, 104 days)`,
      );
    }
    return `"${field}":${nearest}`;
  });
  return { json, warnings };
}
