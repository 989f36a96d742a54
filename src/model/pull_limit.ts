/** A registry's refusal with status 429. */
import { FleetError } from "../base/errors.ts";
import { registryOf } from "./registry_login.ts";

/** Docker's API has no status for it, so only the engine's words tell. */
export const isPullLimit = (enginesWords: string): boolean =>
  /toomanyrequests|too many requests/i.test(enginesWords);

/** Nodes could not pull the image either, so a deployment would stop tasks and start none. */
export function pullLimitError(image: string): FleetError {
  const registry = registryOf(image);
  return new FleetError(
    "conflict",
    `${registry} has had too many requests (status 429) and does not serve ${image} now, so nothing was changed: try again later, or raise the limit with fleet registry login ${registry}`,
  );
}
