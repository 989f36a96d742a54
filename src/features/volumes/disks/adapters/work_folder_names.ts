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

/** The same patterns as a regular expression. */
const WORK_NAME = new RegExp(
  `^(${WORK_PATTERNS.join("|").replaceAll(".", "\\.").replaceAll("*", ".*")})$`,
  "s",
);

export const isWorkName = (name: string): boolean => WORK_NAME.test(name);
