import { type ErrorKind, factsOf, FleetError, kindOf, messageOf } from "../base/errors.ts";

/**
 * The HTTP status of each kind of error, as in Docker's API. Only the image registry has statuses
 * of its own, in `images/handlers/errors.ts`.
 */
const STATUS: Readonly<Record<ErrorKind, number>> = {
  invalid: 400,
  "not-found": 404,
  conflict: 409,
  "out-of-sequence": 500,
  unauthorized: 401,
  forbidden: 403,
  unavailable: 503,
  unimplemented: 501,
  timeout: 500,
  canceled: 500,
  corrupt: 500,
  internal: 500,
};

/** Builds the response for an error, with the status and JSON body that Docker would send. */
export function errorResponse(error: unknown): Response {
  const known = error instanceof FleetError;
  const managers = factsOf(error)?.managers;
  return Response.json({ message: messageOf(error) }, {
    status: known ? STATUS[kindOf(error)] : 500,
    // The message must stay Docker's, so fleet's own client learns the managers from a header.
    headers: managers ? { "Fleet-Managers": managers.join(" ") } : {},
  });
}
