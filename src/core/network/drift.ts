import type { DesiredState } from "./desired.ts";
import { ipvsLine, isOwnMark, planIpvs } from "./balancing/ipvs.ts";
import type { ObservedState } from "./observed.ts";
import { describeOperation, planOperations } from "./operations.ts";
import type { Operation, Plan } from "./operations.ts";

/**
 * Describes the operations in a plan that repair drift: changes made by other programs since the
 * last check. `known` is the state after that check. Operations that are needed even when starting
 * from `known` are omitted, because they only apply the managers' changes.
 */
export function repairsOf(
  { operations }: Plan,
  rulesetLost: boolean,
  desired: DesiredState,
  known: ObservedState,
  observed: ObservedState,
): string[] {
  const expected = new Set(planOperations(desired, known).operations.map(keyOf));
  const repairs = operations.filter((operation) => !expected.has(keyOf(operation)))
    .map(describeOperation);
  if (known.ipvs && observed.ipvs) {
    const own = observed.ipvs.filter(({ mark }) => isOwnMark(mark));
    repairs.push(
      ...planIpvs(known.ipvs, own).map((operation) => `ipvsadm ${ipvsLine(operation)}`),
    );
  }
  if (rulesetLost) repairs.push("restore the rules of nftables");
  return repairs;
}

/**
 * Identifies an operation without the engine's network id, because `known` lacks the ids of
 * networks that were created since the last check.
 */
function keyOf(operation: Operation): string {
  return JSON.stringify(
    operation,
    (name, value: unknown) => name === "engineId" ? undefined : value,
  );
}
