import { FleetError } from "../../base/errors.ts";
import { type Access, actionOf, fitsPath } from "../access/actions.ts";

import { beyondSight, checkRequest } from "../access/guard.ts";
import { mayPass } from "./security.ts";
import type { UiSession } from "./sessions.ts";

export const READ_ONLY =
  "this session is read-only: for changes, open a link from fleet ui without --read-only";

/**
 * Throws unless the dashboard may forward this request to the agent's API. Permissions on
 * individual objects are not checked here: the API itself checks them against the person's account.
 * @throws FleetError forbidden
 */
export function checkForwarded(
  routes: readonly Access[],
  { role, person }: UiSession,
  method: string,
  path: string,
): void {
  const isServed = mayPass(routes, person ? "account" : role, method, path) ||
    (person?.byToken === true &&
      (person.role === "administrator" || actionOf(routes, method, path) !== undefined));
  if (!isServed) {
    throw new FleetError(
      "forbidden",
      person || role === "operator" || method === "GET"
        ? `the dashboard does not serve ${method} ${path}: use the agent's socket`
        : READ_ONLY,
    );
  }
  if (person) checkRequest(routes, person, method, path);
}

/**
 * The dashboard's own routes that narrow their answers for a limited account. All others under
 * `/live` refuse it.
 */
const NARROWED_LIVE_ROUTES = [
  // These have the account's own feed, or its narrowed view.
  "GET /live/snapshot",
  "GET /live/stream",
  "GET /live/history/:service",
  "GET /live/newer/:service",
  "GET /live/day/service/:id",
  "GET /live/usage/:node",
  // These say nothing about any app.
  "GET /live/day/node/:id",
  "GET /live/elsewhere",
  // These pass the request on to a route that is checked again.
  "GET /live/tunnel",
  "POST /live/downloads",
  "GET /live/downloads/:ticket",
];

/** @throws FleetError forbidden */
export function checkLive({ person }: UiSession, method: string, path: string): void {
  if (!person?.hideOthers) return;
  const request = `${method} ${path}`;
  if (NARROWED_LIVE_ROUTES.some((route) => fitsPath(route, request))) return;
  throw beyondSight(person, `send ${request}`);
}
