/** Finds the requests whose answers the command line of 0.7.0, or an older one, would misread. */
import { FleetError } from "../../base/errors.ts";
import { WHOLE_ANSWER_HEADER } from "../whole_answer.ts";

/**
 * The list of volumes has changed its form. After the other routes, that command line reads results
 * and warnings in `GET /fleet/volumes/:name`, whose public answer lacks them. None of them is public.
 */
const CHANGED_ROUTES: ReadonlySet<string> = new Set([
  "GET /fleet/volumes",
  ...["move", "backup", "check", "restore", "use-copy", "update"]
    .map((verb) => `POST /fleet/volumes/:name/${verb}`),
  "POST /fleet/stacks/:stack/move",
]);

/** @throws FleetError invalid, before the route has any effect */
export function checkCommandLine(route: string, { headers, url }: Request): void {
  if (!CHANGED_ROUTES.has(route)) return;
  const isOlder = headers.get("user-agent")?.startsWith("Deno/") &&
    !headers.has(WHOLE_ANSWER_HEADER);
  // The brief list is unchanged, and lets a drain or a `leave` warn of the data that stays behind.
  if (!isOlder || new URL(url).searchParams.has("brief")) return;
  throw new FleetError(
    "invalid",
    `this agent's route ${route} has changed: use a command line of the agent's version, such as the one on its machine`,
  );
}
