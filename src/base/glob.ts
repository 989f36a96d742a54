import { FleetError } from "./errors.ts";

export const MAX_PATTERN = 256;

/**
 * Returns a function that tells whether a name matches `pattern`: `*` matches any text, `?` one
 * character.
 * @throws FleetError invalid for a pattern that is too long
 */
export function globMatcher(pattern: string): (name: string) => boolean {
  if (pattern.length > MAX_PATTERN) {
    throw new FleetError("invalid", `the pattern has more than ${MAX_PATTERN} characters`);
  }
  return (name) => matches(pattern, name);
}

export function isGlob(text: string): boolean {
  return /[*?]/.test(text);
}

/** Backtracks only to the last `*`, so matching takes O(pattern length × name length). */
function matches(pattern: string, name: string): boolean {
  let [p, n, star, resume] = [0, 0, -1, 0];
  while (n < name.length) {
    if (pattern[p] === "*") {
      star = p++;
      resume = n;
    } else if (p < pattern.length && (pattern[p] === "?" || pattern[p] === name[n])) {
      p++;
      n++;
    } else if (star >= 0) {
      p = star + 1;
      n = ++resume;
    } else return false;
  }
  while (pattern[p] === "*") p++;
  return p === pattern.length;
}
