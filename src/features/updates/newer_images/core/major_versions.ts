/**
 * Tells minor steps between two versions of a program from major ones. A major step may change an
 * app's data, so fleet takes it only if a person asks.
 */
import type { Content } from "../model/tag.ts";
import { isDated } from "@/src/model/images/tag_version.ts";

/** These databases change their files with the second number, too. */
export const TWO_NUMBER_MAJORS = ["mariadb", "mysql", "mongo"];

/**
 * Whether going from one image of a tag to another changes the major version. The result is
 * `unknown` if an image does not tell its version. Versions that are dates make only minor steps.
 */
export function stepBetween(from: Content, to: Content): "major" | "minor" | "unknown" {
  if (!from.Major || !to.Major) return "unknown";
  const areDated = [from, to].every(({ Version = "" }) => isDated(Version.split(".").map(Number)));
  return from.Major === to.Major || areDated ? "minor" : "major";
}

/** The major version, such as `17`. It has two numbers for 0.x and for some databases. */
export function majorOf(program: string, [first, second]: readonly number[]): string {
  const isOldPostgres = program === "postgres" && first! < 10;
  const hasTwoNumbers = first === 0 || TWO_NUMBER_MAJORS.includes(program) || isOldPostgres;
  return hasTwoNumbers && second !== undefined ? `${first}.${second}` : `${first}`;
}

/** For example `postgres` for `library/postgres`. */
export const programOf = (repository: string): string => repository.split("/").at(-1)!;
