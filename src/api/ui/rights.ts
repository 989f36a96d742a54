import { FleetError } from "../../base/errors.ts";
import { actionOf } from "../access/actions.ts";
import { checkStack } from "../access/changes.ts";
import { checkRequest } from "../access/guard.ts";
import { mayPass } from "./security.ts";
import type { UiSession } from "./sessions.ts";

export const READ_ONLY =
  "this session is read-only: log in as an operator, with a link from fleet ui";

const OWN_ACCOUNT = /^\/fleet\/account(\/|$)/;

/**
 * Throws unless the dashboard may forward this request to the agent's API. Permissions on
 * individual objects are not checked here: the API itself checks them against the person's account.
 * @throws FleetError forbidden
 */
export function checkForwarded({ role, person }: UiSession, method: string, path: string): void {
  const isServed = mayPass(person ? "operator" : role, method, path) ||
    (person !== undefined && OWN_ACCOUNT.test(path)) ||
    (person?.byToken === true &&
      (person.role === "administrator" || actionOf(method, path) !== undefined));
  if (!isServed) {
    throw new FleetError(
      "forbidden",
      person || role === "operator" || method === "GET"
        ? `the dashboard does not serve ${method} ${path}: use the agent's socket`
        : READ_ONLY,
    );
  }
  if (person) checkRequest(person, method, path);
}

/**
 * Checks that the user may see a stack's deployment plan. This requires the right to deploy the
 * stack, because a plan reveals whether a secret has a given value.
 * @throws FleetError forbidden
 */
export function checkPlan({ role, person }: UiSession, stack: string): void {
  if (person) {
    checkRequest(person, "POST", `/fleet/stacks/${stack}/plan`);
    checkStack(person, stack);
  } else if (role !== "operator") {
    throw new FleetError("forbidden", READ_ONLY);
  }
}
