import { nearest } from "@/src/base/nearest.ts";

/**
 * Returns the suffix of an error message about the unknown name `word`. The suffix suggests the
 * closest of `names`. If none is close, the suffix points to the command given in `list`, which
 * shows the names.
 */
export function orDidYouMean(word: string, names: readonly string[], list: string): string {
  const found = nearest(word, names);
  return found === undefined ? `; see "${list}"` : `; did you mean ${found}?`;
}
