import { FleetError } from "../../base/errors.ts";
import type { RequestHead } from "./request_head.ts";
import { pathOf } from "./route_choice.ts";

/** The platform refuses some other methods, and changes the case of these. */
const METHODS = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

/**
 * The request for fleet's own routes. It has the method and path of `head`, for which the client
 * was admitted.
 * @throws FleetError invalid if a URL would change the path, as it does with `..`; not-found
 */
export function frontRequest(
  { method, target, headers }: Pick<RequestHead, "method" | "target" | "headers">,
  body: Uint8Array,
  signal: AbortSignal,
): Request {
  const url = new URL(`http://fleet${target}`);
  const path = pathOf(target);
  if (decodeURIComponent(url.pathname) !== decodeURIComponent(path)) throw malformedPath(path);
  if (!METHODS.includes(method)) throw new FleetError("not-found", "page not found");
  const hasBody = body.length > 0 && method !== "GET" && method !== "HEAD";
  return new Request(url, {
    method,
    headers: headers.map(([name, value]): [string, string] => [name, value]),
    body: hasBody ? body as Uint8Array<ArrayBuffer> : null,
    signal,
  });
}

export function malformedPath(path: string): FleetError {
  return new FleetError(
    "invalid",
    `malformed id or name in the path ${path}: give it as fleet lists it`,
  );
}
