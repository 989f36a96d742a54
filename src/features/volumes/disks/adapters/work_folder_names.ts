/** The names of work folders. Copies, backups and measurements leave them out. */

/**
 * Patterns of base names, as find, rsync and restic read them. New work folders get the first.
 * Set-aside and staged data can still lie under the others.
 */
export const WORK_PATTERNS: readonly string[] = [
  ".fleet-work-*",
  ".fleet-old",
  ".fleet-new",
  ".*.fleet-aside-*",
  ".*.fleet-new-*",
];

/** Turns a shell's patterns of base names, with `*` and `[…]`, into one regular expression. */
export function namePattern(patterns: readonly string[]): RegExp {
  const choices = patterns.join("|").replaceAll(".", "\\.").replaceAll("*", ".*");
  return new RegExp(`^(${choices})$`, "s");
}

const WORK_NAME = namePattern(WORK_PATTERNS);

export const isWorkName = (name: string): boolean => WORK_NAME.test(name);
