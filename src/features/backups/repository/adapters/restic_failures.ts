/** Turns a failed run of restic into an error that tells a person what is wrong and what helps. */
import { FleetError } from "@/src/base/errors.ts";
import { NEWER_RESTIC, type RepositoryAccess } from "../model/backup_repository.ts";
import type { ResticErrors } from "./restic_errors.ts";
import { saysRepositoryIsMissing } from "./restic_words.ts";
import { shownUrl } from "@/src/features/volumes/replace/model/repository_access.ts";

/**
 * restic's exit codes for three errors, available since restic 0.17. With an older restic, the
 * errors are recognised by their message text.
 */
const NO_REPOSITORY = 10;
const LOCKED = 11;
const WRONG_PASSWORD = 12;
/** From 0.18 on, restic retries a missing bucket. It means "no repository": `init` creates it. */
const NO_BUCKET = /bucket does not exist|NoSuchBucket/i;

/** Another run holds a lock on the repository. */
export class LockedError extends FleetError {}

export const lostLock = ({ url }: RepositoryAccess): FleetError =>
  new FleetError(
    "unavailable",
    `restic could not renew its lock in the repository at ${
      shownUrl(url)
    }: check that storage, and try again`,
  );

/** @throws FleetError if the storage has refused to delete, to write or to open the repository */
export function checkStorage(access: RepositoryAccess, errors: ResticErrors): void {
  const where = shownUrl(access.url);
  // `hopeless` is restic's own reason, if it cannot open or write the repository even with retries.
  const { hopeless, isFull, isReadOnly } = errors;
  if (errors.isAppendOnly) {
    throw new FleetError(
      "invalid",
      `the server at ${where} refuses to delete files, as an append-only one does: allow deleting there for a while, for example by starting it without --append-only, and try again`,
    );
  }
  if (isFull) {
    // The kind is `invalid`, so that no caller retries.
    throw new FleetError(
      "invalid",
      `the repository at ${where} is full: make room there, or keep fewer backups with the --keep-… flags`,
      { facts: { isRepositoryFull: true } },
    );
  }
  if (isReadOnly) {
    throw new FleetError(
      "invalid",
      `the repository at ${where} is on a read-only file system: check its disk, and mount it for writing`,
    );
  }
  if (NO_BUCKET.test(hopeless ?? "")) throw exitFailure(access, NO_REPOSITORY, errors);
  if (hopeless !== undefined) {
    throw new FleetError(
      "unavailable",
      `restic: cannot open ${where} (${hopeless}): check the address and its server`,
    );
  }
}

/** The error for a run that has ended with this exit code. */
export function exitFailure(
  access: RepositoryAccess,
  code: number,
  { text, firstIgnored }: ResticErrors,
): FleetError {
  const where = shownUrl(access.url);
  if (code === NO_REPOSITORY || saysRepositoryIsMissing(text)) {
    return new FleetError("not-found", `there is no backup repository at ${where} on this node`);
  }
  if (code === WRONG_PASSWORD || /wrong password/.test(text)) {
    return new FleetError(
      "unauthorized",
      access.key
        ? `the repository at ${where} is another one, or has a new password: run fleet volume repository --password-file FILE with its address`
        : `the password of the repository at ${where} is wrong`,
    );
  }
  if (/unsupported repository version/.test(text)) {
    return new FleetError(
      "unavailable",
      `the node's restic is too old for the repository at ${where}: ${NEWER_RESTIC}`,
    );
  }
  const lines = text.split("\n").map((line) => line.trim()).filter((line) => line !== "");
  if (code === LOCKED || /already locked/.test(text)) {
    const lockLine = lines.find((line) => line.includes("locked")) ?? "";
    // restic says `… locked by PID 12 on h1 by root …`. The `lockHolder` is the host, here `h1`.
    const facts = { lockHolder: / on (\S+) by /.exec(lockLine)?.[1] };
    return new LockedError("unavailable", `another run uses the repository: ${lockLine}`, {
      facts,
    });
  }
  const fatal = lines.filter((line) => line.startsWith("Fatal:"));
  const reasons = fatal.length > 0 ? fatal : lines.slice(-2);
  // A restore only counts its failed files at the end, so the first file's error is added.
  if (firstIgnored) reasons.push(`the first: ${firstIgnored}`);
  const shown = reasons.join("; ");
  return new FleetError("unavailable", `restic: ${shown || `exit code ${code}`}`);
}
