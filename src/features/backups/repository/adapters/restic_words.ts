/**
 * Finds facts in restic's error messages, such as that a file is missing or damaged. The patterns
 * are narrow, because the messages also contain times, sizes, ports and people's file names.
 */
import { maybeJson } from "@/src/base/parse_json.ts";
import type { BadFile } from "../../records/model/repository_check.ts";

/** A missing file. This must not match S3's "does not exist in our records" for a wrong key. */
const NO_FILE = /no such file|does not exist(?! in our records)|NoSuchKey/i;
/** The forms in which storages give the status 404. A bare number can be a delay or an offset. */
const STATUS_404 = /(?:\(|: |Error |RESPONSE |code |StatusCode=)404(?![\w.])/i;
const NO_REPOSITORY = /NoSuchBucket|not found/i;
const UNREAD_SNAPSHOT = /^(?:could not|Ignoring .* failed to) load snapshot ([0-9a-f]{8})/;
const RESTORED_FILE = /^ignoring error for (.+?): /;
/** `check` quotes the names of files and folders. */
const QUOTED_NAME = /\b(file|dir|node) "(?:[^"\\]|\\.)*"/g;
/** restic names a file by the beginning of its id. */
const FAILED_LOAD = /^Load\(<(data|index|snapshot|key|lock)\/([0-9a-f]+)>.*?\) (?:returned|failed)/;
/** No further try mends these errors, unlike those of a network. */
const CORRUPT_DATA =
  /ciphertext verification failed|nonce is invalid|invalid data|wrong data|hash does not match|is too (short|small)|slice bounds out of range|unexpected end of JSON|invalid character|illegal base64/i;
/** These count only for a file of the repository, because the disk of a restore can fail too. */
const BAD_DISK = /input\/output error|structure needs cleaning|bad message/;
const NOT_IN_INDEX = /\b(blob|id|tree) \S+ not found|not found in (the )?(index|repository)/;

const saysFileIsMissing = (text: string): boolean => NO_FILE.test(text) || STATUS_404.test(text);

export const saysRepositoryIsMissing = (text: string): boolean =>
  /Is there a repository/.test(text) && (saysFileIsMissing(text) || NO_REPOSITORY.test(text));

/** The short id of a snapshot that restic has left out of a list, although the file is there. */
export function unreadSnapshotIn(line: string): string | undefined {
  const id = UNREAD_SNAPSHOT.exec(line)?.[1];
  // Another run may just have removed an old snapshot.
  return saysFileIsMissing(line) ? undefined : id;
}

/** The file that a line of `backup --json` calls unreadable. */
export function unreadFileIn(line: string): string | undefined {
  if (!line.startsWith('{"message_type":"error"')) return undefined;
  return (maybeJson(line) as { item?: string } | undefined)?.item;
}

/** The line without the name of a person's file, because such a name could match any pattern. */
export function withoutFileNames(line: string): string {
  const restored = RESTORED_FILE.exec(line)?.[1];
  return restored === undefined ? line.replace(QUOTED_NAME, "$1") : line.replaceAll(restored, "");
}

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
