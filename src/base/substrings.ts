/** Searches one text for many others at once. */

/** A longer text gets a search of its own, which skips far ahead after each mismatch. */
const MAX_SHORT_CHARS = 64;

/** The `candidates` that occur in `text`. Many short ones take one pass over the text. */
export function substringsOf(text: string, candidates: Iterable<string>): Set<string> {
  const all = [...new Set(candidates)];
  const short = all.filter(({ length }) => length <= MAX_SHORT_CHARS).sort();
  const found = new Set(all.filter((one) => one.length > MAX_SHORT_CHARS && text.includes(one)));
  for (let start = 0; start <= text.length; start++) addFoundAt(text, start, short, found);
  return found;
}

/** Narrows the range of the `sorted` texts that match at `start`, a character at a time. */
function addFoundAt(
  text: string,
  start: number,
  sorted: readonly string[],
  found: Set<string>,
): void {
  let from = 0;
  let to = sorted.length;
  for (let depth = 0; from < to; depth++) {
    // A text that ends here sorts before those that go on.
    if (sorted[from]!.length === depth) found.add(sorted[from++]!);
    if (start + depth === text.length) return;
    const code = text.charCodeAt(start + depth);
    from = firstAtLeast(sorted, from, to, depth, code);
    to = firstAtLeast(sorted, from, to, depth, code + 1);
  }
}

/** The first index in the range whose character at `depth` is `code` or greater, or else `to`. */
function firstAtLeast(
  sorted: readonly string[],
  from: number,
  to: number,
  depth: number,
  code: number,
): number {
  if (from === to || sorted[to - 1]!.charCodeAt(depth) < code) return to;
  if (sorted[from]!.charCodeAt(depth) >= code) return from;
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]!.charCodeAt(depth) < code) low = middle + 1;
    else high = middle;
  }
  return low;
}
