import type { DesiredState } from "./desired.ts";
import { ipvsLine, isOwnMark, planIpvs } from "./balancing/ipvs.ts";
import type { ObservedState } from "./observed.ts";
import { describeOperation, type Operation, type Plan, planOperations } from "./operations.ts";

/**
 * Describes each planned operation that repairs drift. Drift is a change that another program has
 * made since the last check. `known` is the node's state after that check. Operations that only
 * apply changes from the managers are omitted.
 */
export function repairsOf(
  { groups }: Plan,
  rulesetLost: boolean,
  desired: DesiredState,
  known: ObservedState,
  observed: ObservedState,
): string[] {
  const planned = planOperations(desired, known);
  const expected = new Set(planned.operations.map(keyOf));
  // A network with a problem at the last check was not set up, so nothing of it can have drifted.
  const repairs = groups.filter(({ network }) => !network || !planned.problems.has(network))
    .flatMap(({ operations }) => operations)
    .filter((operation) => !expected.has(keyOf(operation)))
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
