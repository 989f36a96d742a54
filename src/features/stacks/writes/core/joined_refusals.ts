/** A plan collects all reasons against a deployment, but an answer of the API has one error. */
import { FleetError } from "@/src/base/errors.ts";

/**
 * One error with the messages of all refusals, and the kind of the first. Missing rights stand
 * alone, because a write that was forbidden also makes later writes fail.
 */
export function joinRefusals(refusals: readonly FleetError[]): FleetError {
  const { kind } = refusals[0]!;
  const told = kind === "forbidden" ? refusals.filter((other) => other.kind === kind) : refusals;
  return new FleetError(kind, [...new Set(told.map(({ message }) => message))].join("; "));
}
