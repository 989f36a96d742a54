import { parseDuration } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import { safeInteger } from "@/src/base/quantities.ts";

export { parseBytes, parseCpus } from "@/src/base/quantities.ts";

/** Parsers of flag values. Each throws FleetError `invalid` for a bad value. */

/** A whole number, 0 or more. */
export function parseUint(text: string): number {
  if (!/^\d+$/.test(text)) {
    throw new FleetError("invalid", `"${text}" is not a whole number, 0 or more`);
  }
  return safeInteger(Number(text), text);
}

export function parseInteger(text: string): number {
  if (!/^[+-]?\d+$/.test(text)) throw new FleetError("invalid", `"${text}" is not a whole number`);
  return safeInteger(Number(text), text);
}

/** A number between 0 and 1. */
export function parseRatio(text: string): number {
  const value = Number(text);
  if (text.trim() === "" || !(value >= 0 && value <= 1)) {
    throw new FleetError("invalid", `"${text}" is not a number between 0 and 1`);
  }
  return value;
}

/** Parses a non-negative duration in Go's syntax and returns it in nanoseconds. */
export function parseNonNegativeDuration(text: string): number {
  return safeInteger(parseLongDuration(text), text);
}

/** Like {@link parseNonNegativeDuration}, but also takes more than 104 days. */
export function parseLongDuration(text: string): number {
  const ns = parseDuration(text);
  if (ns < 0) throw new FleetError("invalid", `"${text}" is negative`);
  return ns;
}

/** A parser that accepts one of `words`, which it also exposes for shell completion. */
export function choice<T extends string>(
  ...words: readonly T[]
): ((text: string) => T) & { readonly words: readonly string[] } {
  const parse = (text: string): T => {
    const found = words.find((word) => word === text.toLowerCase());
    if (found === undefined) {
      throw new FleetError("invalid", `"${text}" is not one of ${words.join(", ")}`);
    }
    return found;
  };
  return Object.assign(parse, { words });
}

/** Parses a boolean field in a flag's `key=value,…` syntax. A key without a value means true. */
export function parseFlagValue(key: string, value: string | undefined): boolean {
  if (value === undefined) return true;
  if (/^(1|t|true)$/i.test(value)) return true;
  if (/^(0|f|false)$/i.test(value)) return false;
  throw new FleetError("invalid", `${key} must be true or false, not "${value}"`);
}
