/**
 * The kinds of expected failures. `src/api/error_status.ts` maps each kind to the HTTP status that
 * is listed below, but the image registry uses its own statuses. `cli/exit_codes.ts` maps each kind
 * to an exit code.
 */
export type ErrorKind =
  /** The caller's input is wrong: 400. */
  | "invalid"
  /** No such object: 404. */
  | "not-found"
  /** The name is taken, or the current state does not allow the operation: 409. */
  | "conflict"
  /** The object changed since the caller read it: 500 with Docker's error message. */
  | "out-of-sequence"
  /** The caller has not authenticated: 401. */
  | "unauthorized"
  /** The caller may not do this: 403. */
  | "forbidden"
  /** Not possible now, or not on this node (no manager, locked, no leader): 503. */
  | "unavailable"
  /** Docker has this feature, fleet does not: 501. */
  | "unimplemented"
  /** A deadline passed: 500. */
  | "timeout"
  /** The caller gave up: 500. */
  | "canceled"
  /** Stored data is corrupt: 500. A node whose own data is corrupt goes out of service. */
  | "corrupt"
  /** Anything else: 500. */
  | "internal";

/** A likely cause of an error that its kind does not tell. `fleet doctor` gives advice on it. */
export type Suspect = "clock";

/** What code needs to know beyond a failure's kind. */
export interface ErrorFacts {
  readonly suspect?: Suspect | undefined;
  /** The manager does not lead and has proposed nothing, so the next leader can get the write. */
  readonly isNotLeader?: boolean;
  /** This manager's disk has no space for the log. */
  readonly isLogFull?: boolean;
  /** A database is damaged, and not merely of a newer format. */
  readonly isDamaged?: boolean;
  /** The last pass of a copy took longer than containers may stay frozen. */
  readonly isFrozenTooLong?: boolean;
  /** A node has no room for the data that it should receive. */
  readonly lacksRoom?: boolean;
  /** The volumes and folders in which the target of a move has files of its own. */
  readonly dataInTheWay?: readonly string[];
  /** An archive has ended before its end mark, without a reason. */
  readonly isCutOff?: boolean;
  /** A check could not read its snapshot. */
  readonly isUnread?: boolean;
  /** The volumes and folders in which a backup could not read files, as `MissingPart`s. */
  readonly unreadData?: readonly object[];
  /** The node's data may not be the data of the earlier backups. */
  readonly isOtherData?: boolean;
  /** The host name of the machine that has locked the backup repository. */
  readonly lockHolder?: string | undefined;
  /** The backup repository has no room for a file. */
  readonly isRepositoryFull?: boolean;
  /** A registry has had too many requests, and wants a pause of this length. */
  readonly retryAfterMs?: number;
  /** A worker has refused a request for managers. These are the hosts of its managers. */
  readonly managers?: readonly string[];
}

/** An expected failure; its message is one sentence for the user. */
export class FleetError extends Error {
  override readonly name = "FleetError";
  readonly kind: ErrorKind;
  readonly facts: ErrorFacts | undefined;
  constructor(
    kind: ErrorKind,
    message: string,
    options?: { cause?: unknown; facts?: ErrorFacts | undefined },
  ) {
    super(message, options);
    this.kind = kind;
    this.facts = options?.facts;
  }
}

export const factsOf = (error: unknown): ErrorFacts | undefined =>
  error instanceof FleetError ? error.facts : undefined;

/**
 * The kind of a caught value; `internal` for anything but a `FleetError`, an abort or a timeout.
 */
export function kindOf(error: unknown): ErrorKind {
  if (error instanceof FleetError) return error.kind;
  if (error instanceof DOMException && error.name === "AbortError") return "canceled";
  if (error instanceof DOMException && error.name === "TimeoutError") return "timeout";
  return "internal";
}

/** Text that Deno puts before the reason of a failed request. A URL can contain secrets. */
const REQUEST_PREFIXES = /(error sending request .*?\)|client error \(\w+\)): /g;

/** The message of a caught value, without its stack. For a failed `fetch`, this is the cause. */
export function messageOf(error: unknown): string {
  if (error instanceof TypeError && error.message === "fetch failed" && error.cause !== undefined) {
    return messageOf(error.cause).replace(REQUEST_PREFIXES, "");
  }
  return error instanceof Error ? error.message : String(error);
}

/**
 * Says what has failed, and why. A cause with a colon of its own, as before its way out, follows as
 * a second clause, so that no chain of colons arises.
 */
export function withCause(failure: string, cause: unknown): string {
  const reason = messageOf(cause);
  return `${failure}${reason.includes(": ") ? ";" : ":"} ${reason}`;
}

/** What {@link withCause} adds to a failure. Empty if no cause is known. */
export const causeSuffix = (cause: string | undefined): string => cause ? withCause("", cause) : "";

/** Refuses a user's input. @throws FleetError invalid */
export function bad(message: string): never {
  throw new FleetError("invalid", message);
}

/** The result of `read`, or undefined if it throws a FleetError. Other errors pass. */
export function unlessRefused<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof FleetError) return undefined;
    throw error;
  }
}
