/** One line of a comparison: in both outputs, only in Docker's, or only in fleet's. */
export interface DiffLine {
  readonly side: "both" | "docker" | "fleet";
  readonly text: string;
}

/** Compares two texts line by line. The result has as many common lines as possible, in order. */
export function diffLines(docker: readonly string[], fleet: readonly string[]): DiffLine[] {
  const common = commonLengths(docker, fleet);
  const lines: DiffLine[] = [];
  let i = 0;
  let j = 0;
  while (i < docker.length || j < fleet.length) {
    if (i < docker.length && j < fleet.length && docker[i] === fleet[j]) {
      lines.push({ side: "both", text: docker[i]! });
      i++;
      j++;
    } else if (i < docker.length && (common[i + 1]![j]! >= common[i]![j + 1]!)) {
      lines.push({ side: "docker", text: docker[i++]! });
    } else if (j < fleet.length) {
      lines.push({ side: "fleet", text: fleet[j++]! });
    } else {
      lines.push({ side: "docker", text: docker[i++]! });
    }
  }
  return lines;
}

/**
 * `table[i][j]` is the length of the longest common subsequence of `a` from line `i` on and `b`
 * from line `j` on.
 */
function commonLengths(a: readonly string[], b: readonly string[]): number[][] {
  // The table has an extra column, because `diffLines` also reads column `b.length + 1`.
  const table = Array.from({ length: a.length + 1 }, () => new Array<number>(b.length + 2).fill(0));
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      table[i]![j] = a[i] === b[j]
        ? table[i + 1]![j + 1]! + 1
        : Math.max(table[i + 1]![j]!, table[i]![j + 1]!);
    }
  }
  return table;
}
