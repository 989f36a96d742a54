/**
 * Compares two versions (`MAJOR.MINOR.PATCH`). Returns whether their major numbers are equal, and
 * the distance between their minor numbers. Anything after `-` or `+` is ignored.
 */
export function compareVersions(
  a: string,
  b: string,
): { readonly sameMajor: boolean; readonly minors: number } {
  const [majorA = 0, minorA = 0] = numbers(a);
  const [majorB = 0, minorB = 0] = numbers(b);
  return { sameMajor: majorA === majorB, minors: Math.abs(minorA - minorB) };
}

/** Whether version `a` came before `b`, by the rules of semantic versioning. */
export function isOlder(a: string, b: string): boolean {
  const [left, right] = [a, b].map((version) => version.split("+", 1)[0] ?? "") as [string, string];
  const difference = firstDifference(numbers(left), numbers(right));
  if (difference !== 0) return difference < 0;
  const [preA, preB] = [preRelease(left), preRelease(right)];
  if (preA === undefined || preB === undefined) return preA !== undefined && preB === undefined;
  const [partsA, partsB] = [preA.split("."), preB.split(".")];
  for (let i = 0; i < Math.max(partsA.length, partsB.length); i++) {
    const [x, y] = [partsA[i], partsB[i]];
    if (x === y) continue;
    if (x === undefined || y === undefined) return x === undefined;
    const [numberX, numberY] = [x, y].map((part) => /^\d+$/.test(part));
    if (numberX && numberY) return Number(x) < Number(y);
    return numberX === numberY ? x < y : numberX!;
  }
  return false;
}

const preRelease = (version: string): string | undefined =>
  version.includes("-") ? version.slice(version.indexOf("-") + 1) : undefined;

function firstDifference(a: readonly number[], b: readonly number[]): number {
  for (let i = 0; i < Math.max(a.length, b.length); i++) {
    const difference = (a[i] ?? 0) - (b[i] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}

function numbers(version: string): number[] {
  return (version.split(/[-+]/, 1)[0] ?? "").split(".").map((part) => Number(part) || 0);
}
