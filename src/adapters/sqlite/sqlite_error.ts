import { FleetError, messageOf, withCause } from "../../base/errors.ts";
import { isNoSpace } from "../host/disk_reserve.ts";
import { AFTER_DAMAGE } from "../../base/after_damage.ts";

/** The error for a file that cannot be trusted. Its message suggests ways to recover. */
export function untrusted(path: string, what: string, cause?: unknown): FleetError {
  return new FleetError(
    "corrupt",
    `${path} ${what}; ${AFTER_DAMAGE}`,
    { cause, facts: { isDamaged: true } },
  );
}

export function damaged(path: string, detail: string, cause?: unknown): FleetError {
  return untrusted(path, withCause("is damaged", detail), cause);
}

/**
 * Calls `run` and translates SQLite's errors for the user.
 * @throws FleetError unavailable (disk full or read-only: nothing was changed, and the call can be
 * repeated), corrupt (damaged file), conflict (opened by another process), internal (failing disk,
 * and everything else)
 */
export function guarded<T>(path: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    // Failed assertions and fleet's own errors are rethrown unchanged.
    if (!(error instanceof Error) || !("code" in error)) throw error;
    throw translated(path, error);
  }
}

function translated(path: string, cause: Error): FleetError {
  const text = messageOf(cause);
  if (isNoSpace(cause)) {
    return new FleetError(
      "unavailable",
      `no space left for ${path}: free some space; nothing was lost, the change was not made`,
      { cause },
    );
  }
  if (/malformed|not a database|corrupt/i.test(text)) return damaged(path, text, cause);
  if (/is locked|is busy/i.test(text)) {
    return new FleetError("conflict", `${path} is in use by another process: end it first`, {
      cause,
    });
  }
  if (/readonly|read-only|unable to open/i.test(text)) {
    return new FleetError(
      "unavailable",
      `${path} cannot be written (${text}): check the file's owner and mode, and the disk's`,
      { cause },
    );
  }
  if (/I\/O error/i.test(text)) {
    // Use the error kind `internal`, so that callers do not retry the statement. A retry is unsafe,
    // because the state of the disk is unknown after a failed sync.
    return new FleetError(
      "internal",
      `the disk under ${path} fails (${text}): see the system's log; the change was not confirmed`,
      { cause },
    );
  }
  return new FleetError("internal", `${path}: ${text}`, { cause });
}
