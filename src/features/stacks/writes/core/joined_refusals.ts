/** A plan collects all reasons against a deployment, but an answer of the API has one error. */
import { FleetError } from "@/src/base/errors.ts";

/** One error with the messages of all refusals that have the kind of the first refusal. */
export function joinRefusals(refusals: readonly FleetError[]): FleetError {
  const { kind } = refusals[0]!;
  const messages = refusals.filter((refusal) => refusal.kind === kind)
    .map((refusal) => refusal.message);
  return new FleetError(kind, [...new Set(messages)].join("; "));
}
