import { FleetError } from "../base/errors.ts";

/** The refusal of a path under `/fleet` that has no route. */
export function unknownRoute(method: string, path: string): FleetError {
  return new FleetError(
    "not-found",
    `this agent has no route ${method} ${path}: use a command line of the agent's version, such as the one on its machine`,
  );
}
