import type { DesiredState } from "./desired.ts";
import { ipvsLine, isOwnMark, planIpvs } from "./balancing/ipvs.ts";
import type { ObservedState } from "./observed.ts";
import { describeOperation, planOperations } from "./operations.ts";
import type { Operation, Plan } from "./operations.ts";

/**
 * Describes each planned operation that repairs drift. Drift is a change that another program has
 * made since the last check. `known` is the node's state after that check. Operations that only
 * apply changes from the managers are omitted.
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
 * A key for comparing operations. It omits the engine's network id, because `known` lacks the ids
 * of networks that were created since the last check.
 */
function keyOf(operation: Operation): string {
  return JSON.stringify(
    operation,
    (name, value: unknown) => name === "engineId" ? undefined : value,
  );
}
