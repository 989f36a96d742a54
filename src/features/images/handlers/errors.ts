import { type ErrorKind, kindOf, messageOf } from "@/src/base/errors.ts";

/** Error codes of the registry's protocol. Engines show the message that comes with the code. */
export type RegistryCode =
  | "BLOB_UNKNOWN"
  | "BLOB_UPLOAD_UNKNOWN"
  | "DIGEST_INVALID"
  | "MANIFEST_BLOB_UNKNOWN"
  | "MANIFEST_UNKNOWN"
  | "RANGE_INVALID"
  | "UNSUPPORTED";

const KINDS: Readonly<Partial<Record<ErrorKind, readonly [status: number, code: string]>>> = {
  invalid: [400, "DIGEST_INVALID"],
  "not-found": [404, "NAME_UNKNOWN"],
  conflict: [409, "DENIED"],
  forbidden: [403, "DENIED"],
  unauthorized: [401, "UNAUTHORIZED"],
};

export function refusal(status: number, code: RegistryCode | string, message: string): Response {
  return Response.json({ errors: [{ code, message }] }, { status });
}

/**
 * The response for an error. The status of a temporary failure is chosen so that engines show its
 * message:
 * - A pull gets 500, because engines silently retry after a 503.
 * - A push gets 400, because engines show the message only for a status below 500. The code
 *   `UNKNOWN` makes them retry anyway.
 */
export function failure(error: unknown, isPush: boolean): Response {
  const [status, code] = KINDS[kindOf(error)] ?? [isPush ? 400 : 500, "UNKNOWN"];
  return refusal(status, code, messageOf(error));
}
