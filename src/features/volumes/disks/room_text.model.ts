/** The words for a disk that lacks room. */
import { gigabytes } from "@/src/base/quantities.ts";

interface Shortage {
  readonly needed: number;
  readonly free: number;
  /** The size of the set-aside data on the disk. */
  readonly aside?: number | undefined;
}

const sizeText = (bytes: number): string =>
  bytes < 1e9 ? `${Math.round(bytes / 1e6)} MB` : gigabytes(bytes);

/**
 * Such as `needs 3 MB, and its disk has 1 MB free`. It also gives the size of the set-aside data,
 * because that lies in hidden folders, where a person would not find it.
 */
export function roomText({ needed, free, aside = 0 }: Shortage): string {
  const hint = aside < 1e6
    ? ""
    : ` (set-aside data takes ${sizeText(aside)}: see fleet volume prune)`;
  return `needs ${sizeText(Math.max(needed, 1e6))}, and its disk has ${sizeText(free)} free${hint}`;
}
