/** Tells what a line on restic's standard error says about damage to the backup repository. */
import { saysFileIsMissing } from "./restic_words.ts";
import type { BadFile } from "../../records/model/repository_check.ts";

/** restic names a file by the beginning of its id. */
const FAILED_LOAD = /^Load\(<(data|index|snapshot|key|lock)\/([0-9a-f]+)>.*?\) (?:returned|failed)/;
/** No further try mends these errors, unlike those of a network. */
const CORRUPT_DATA =
  /ciphertext verification failed|nonce is invalid|invalid data|wrong data|hash does not match|is too (short|small)|slice bounds out of range|unexpected end of JSON|invalid character|illegal base64/i;
/** These count only for a file of the repository, because the disk of a restore can fail too. */
const BAD_DISK = /input\/output error|structure needs cleaning|bad message/;
const NOT_IN_INDEX = /\b(blob|id|tree) \S+ not found|not found in (the )?(index|repository)/;

/** Why restic could not load a file of the repository. `other` can be a failure of the network. */
type LoadFailure = "missing" | "corrupt" | "other";

export interface FailedLoad {
  readonly file: Pick<BadFile, "Kind" | "ID">;
  readonly cause: LoadFailure;
}

/** The file of the repository that the line is about. The list has one entry at most. */
export function failedLoadsIn(line: string): FailedLoad[] {
  const match = FAILED_LOAD.exec(line);
  if (!match) return [];
  const Kind = match[1] === "data" ? "pack" : match[1] as BadFile["Kind"];
  return [{ file: { Kind, ID: match[2]! }, cause: causeIn(line) }];
}

function causeIn(line: string): LoadFailure {
  if (saysFileIsMissing(line)) return "missing";
  return CORRUPT_DATA.test(line) || BAD_DISK.test(line) ? "corrupt" : "other";
}

/** Whether the line shows damage, even if it names no file. */
export const showsDamage = (line: string): boolean =>
  CORRUPT_DATA.test(line) || NOT_IN_INDEX.test(line);

export const announcesRetry = (line: string): boolean => line.includes("retrying");

/** A restore prints this for each file that it cannot write, and goes on. */
export const skipsFile = (line: string): boolean => line.startsWith("ignoring error");
