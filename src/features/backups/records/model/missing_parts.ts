/** The texts about partial backups. */
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { MissingPart } from "@/src/model/data/volume_backup.ts";

/** How many different reasons a message names. */
const MAX_NAMED_PROBLEMS = 3;

const titlesOf = (names: readonly string[]): string =>
  [...new Set(names)].map(dataTitle).join(", ");

/** `lacks volume shop_db: …`, with the reasons. */
export function missingText(missing: readonly MissingPart[]): string {
  const problems = [...new Set(missing.map(({ Problem }) => Problem))].slice(0, MAX_NAMED_PROBLEMS);
  return `lacks ${titlesOf(missing.map(({ Name }) => Name))}: ${problems.join("; ")}`;
}

/**
 * Why a job has failed; undefined after a success. Events, history and schedules report a partial
 * backup as a failure too.
 */
export function failureOf(
  result: { readonly Problem?: string; readonly Missing?: readonly MissingPart[] },
): string | undefined {
  if (result.Problem !== undefined) return result.Problem;
  return result.Missing ? `it ${missingText(result.Missing)}` : undefined;
}

interface ListedBackup {
  readonly ID: string;
  /** The names of the missing volumes and folders. */
  readonly Missing?: readonly string[];
}

/**
 * Whether the backup lacks data that one of `backups` has. Data that none has, as on a network file
 * system, is no reason to prefer another backup.
 */
export function isPartialAmong(
  backups: readonly { readonly Names: readonly string[] }[],
  { Missing = [] }: ListedBackup,
): boolean {
  return Missing.some((name) => backups.some(({ Names }) => Names.includes(name)));
}

/**
 * Refuses a restore that names no backup while the newest backup is partial. Only a person knows
 * whether newer data or data of one moment matters more.
 */
export function partialChoiceText(newest: ListedBackup, wholeId: string, flag: string): string {
  const lacked = titlesOf(newest.Missing ?? []);
  return `the newest backup lacks ${lacked}: choose the last whole backup with ${flag} ${wholeId}, ` +
    `or the newest with ${flag} ${newest.ID}, which leaves that data as it is`;
}

export const partialWarning = ({ ID, Missing = [] }: ListedBackup): string =>
  `backup ${ID} is not whole: it lacks ${titlesOf(Missing)}`;
