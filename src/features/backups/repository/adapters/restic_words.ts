/**
 * Finds facts in restic's error messages, such as that a file is missing. The patterns are narrow,
 * because the messages also contain times, sizes, ports and people's file names.
 */
import { maybeJson } from "@/src/base/parse_json.ts";

/** A missing file. This must not match S3's "does not exist in our records" for a wrong key. */
const NO_FILE = /no such file|does not exist(?! in our records)|NoSuchKey/i;
/** The forms in which storages give the status 404. A bare number can be a delay or an offset. */
const STATUS_404 = /(?:\(|: |Error |RESPONSE |code |StatusCode=)404(?![\w.])/i;
const NO_REPOSITORY = /NoSuchBucket|not found/i;
const UNREAD_SNAPSHOT = /^(?:could not|Ignoring .* failed to) load snapshot ([0-9a-f]{8})/;
const RESTORED_FILE = /^ignoring error for (.+?): /;
/** `check` quotes the names of files and folders. */
const QUOTED_NAME = /\b(file|dir|node) "(?:[^"\\]|\\.)*"/g;

export const saysFileIsMissing = (text: string): boolean =>
  NO_FILE.test(text) || STATUS_404.test(text);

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
