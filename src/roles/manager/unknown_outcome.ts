import { type ErrorFacts, FleetError } from "../../base/errors.ts";

/**
 * The error for a change whose outcome is unknown; `why` says what interrupted the change. The
 * change may have been stored here or by the other managers, or may still be stored later. Users
 * can check the audit log, which lists each stored request.
 */
export function unknownOutcome(
  why: string,
  options?: { cause?: unknown; facts?: ErrorFacts },
): FleetError {
  return new FleetError(
    "unavailable",
    `${why}; nobody knows yet whether the change was made: "fleet audit" lists it if it was, look before you try again`,
    options,
  );
}
