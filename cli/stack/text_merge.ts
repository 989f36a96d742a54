/** Carries the changes between two texts over to a third, line by line. */

/** Larger differences count as one change. */
const MAX_PAIRS = 4_000_000;

/** The lines from `start` to before `end` give way to `lines`. */
export interface Hunk {
  readonly start: number;
  readonly end: number;
  readonly lines: readonly string[];
}

export const linesOf = (text: string): string[] =>
  text === "" ? [] : text.replace(/\r?\n$/, "").split(/\r?\n/);

/** Joins lines with the line ends of `like`. */
export const textOf = (lines: readonly string[], like: string): string =>
  lines.map((line) => line + (like.includes("\r\n") ? "\r\n" : "\n")).join("");

/** The fewest changes that make `after` of `before`, in their order. */
export function hunksBetween(before: readonly string[], after: readonly string[]): Hunk[] {
  let [first, n, m] = [0, before.length, after.length];
  while (first < n && first < m && before[first] === after[first]) first++;
  while (n > first && m > first && before[n - 1] === after[m - 1]) [n, m] = [n - 1, m - 1];
  const [a, b] = [before.slice(first, n), after.slice(first, m)];
  if (a.length * b.length > MAX_PAIRS) return [{ start: first, end: n, lines: b }];
  // The length of the longest common subsequence of the rests from i and j.
  const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--) {
    const [row, below] = [common[i]!, common[i + 1]!];
    for (let j = b.length - 1; j >= 0; j--) {
      row[j] = a[i] === b[j] ? below[j + 1]! + 1 : Math.max(below[j]!, row[j + 1]!);
    }
  }
  const hunks: Hunk[] = [];
  for (let [i, j] = [0, 0]; i < a.length || j < b.length; i++, j++) {
    const [start, from] = [i, j];
    while ((i < a.length || j < b.length) && a[i] !== b[j]) {
      if (j === b.length || i < a.length && common[i + 1]![j]! >= common[i]![j + 1]!) i++;
      else j++;
    }
    const hunk = { start: first + start, end: first + i, lines: b.slice(from, j) };
    if (i > start || j > from) hunks.push(hunk);
  }
  return hunks;
}

/** Adds the changes from `base` to `edited` to `own`. Where both have changed a line, `own` stays. */
export function mergedText(base: string, edited: string, own: string): string {
  const lines = linesOf(base);
  const changesOf = (text: string) => hunksBetween(lines, linesOf(text)).flatMap(byLine);
  const mine = changesOf(own);
  const collide = (a: Hunk, b: Hunk) =>
    a.start === a.end && b.start === b.end
      ? a.start === b.start
      : a.start < b.end && b.start < a.end ||
        // Beside a longer change, an insertion may be a part of it.
        (a.start <= b.end && b.start <= a.end &&
          a.lines.some((line) => line && b.lines.includes(line)));
  const theirs = changesOf(edited).filter((one) => !mine.some((other) => collide(one, other)));
  if (theirs.length === 0) return own;
  const all = [...mine, ...theirs].sort((a, b) => b.start - a.start || b.end - a.end);
  for (const hunk of all) lines.splice(hunk.start, hunk.end - hunk.start, ...hunk.lines);
  return textOf(lines, own);
}

/** Neighbouring lines, such as two images, change independently. */
const byLine = (hunk: Hunk): Hunk[] =>
  hunk.lines.length === hunk.end - hunk.start
    ? hunk.lines.map((line, i) => ({
      start: hunk.start + i,
      end: hunk.start + i + 1,
      lines: [line],
    }))
    : [hunk];
