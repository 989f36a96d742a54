/** Maximum edit distance between a word and its suggestion. */
const MAX_DISTANCE = 2;
/**
 * Words longer than this are not compared, because computing the edit distance takes time
 * proportional to the product of the two words' lengths.
 */
const MAX_LENGTH = 64;

/**
 * Finds the name closest to `word`. The edit distance must be at most {@link MAX_DISTANCE}, and
 * less than half the length of the longer word.
 */
export function nearest(word: string, names: readonly string[]): string | undefined {
  let best: string | undefined;
  let least = MAX_DISTANCE + 1;
  for (const name of names) {
    const distance = distanceOf(word, name);
    if (distance < least && distance * 2 < Math.max(word.length, name.length)) {
      best = name;
      least = distance;
    }
  }
  return best;
}

/**
 * The edit distance: the number of insertions, deletions, substitutions and swaps of adjacent
 * letters (optimal string alignment). Infinity for words that are too long to compare or differ too
 * much in length.
 */
function distanceOf(a: string, b: string): number {
  if (Math.max(a.length, b.length) > MAX_LENGTH || Math.abs(a.length - b.length) > MAX_DISTANCE) {
    return Infinity;
  }
  const rows: number[][] = [Array.from({ length: b.length + 1 }, (_, j) => j)];
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1];
      let cost = Math.min(
        rows[i - 1]![j]! + 1,
        row[j - 1]! + 1,
        rows[i - 1]![j - 1]! + (same ? 0 : 1),
      );
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        cost = Math.min(cost, rows[i - 2]![j - 2]! + 1);
      }
      row.push(cost);
    }
    rows.push(row);
  }
  return rows[a.length]![b.length]!;
}
