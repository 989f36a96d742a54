import type { Operation, OperationGroup } from "./operations.ts";

/**
 * The number of operations on engine networks after which a pass defers further groups of
 * operations to a later pass. A stock Docker Engine takes a third of a second for each such
 * operation.
 */
const ENGINE_WORK = 4;

export interface Portion {
  readonly now: readonly OperationGroup[];
  readonly later: readonly OperationGroup[];
}

/**
 * Splits the groups of operations into those to run in this pass and those to defer. Working in
 * portions lets some networks become ready early, instead of all of them at the very end. Groups
 * that failed before come last, so that they do not delay other networks.
 * @param failed The keys of the groups that failed before (see {@link subjectsOf}), in the order in
 * which to retry them.
 */
export function portionOf(
  groups: readonly OperationGroup[],
  failed: ReadonlySet<string>,
): Portion {
  const now: OperationGroup[] = [];
  const later: OperationGroup[] = [];
  let left = ENGINE_WORK;
  const turns = [...failed];
  const turnOf = (group: OperationGroup) =>
    isRemoval(group, groups) ? -1 : turns.indexOf(subjectsOf(group)[0] ?? "");
  const sorted = groups.map((group) => ({ group, turn: turnOf(group) }))
    .sort((a, b) => a.turn - b.turn).map(({ group }) => group);
  for (const group of sorted) {
    const isFirst = isRemoval(group, groups);
    // A network removal that failed before does not count towards the `ENGINE_WORK` limit. Such a
    // removal can keep failing for minutes while a container stops, and it must not delay other
    // networks.
    const work = group.operations.filter((operation) =>
      isEngineWork(operation) &&
      !(isFirst && operation.op === "remove-engine-network" && failed.has(operation.engineId))
    ).length;
    if (work > 0 && left <= 0 && !isFirst) later.push(group);
    else {
      now.push(group);
      left -= work;
    }
  }
  return { now, later };
}

/**
 * True if the group is the cleanup step at the start of the plan, which removes what is left of old
 * networks. This group is never deferred, because the leftovers can block other networks.
 */
function isRemoval(group: OperationGroup, groups: readonly OperationGroup[]): boolean {
  return group === groups[0] && group.network === undefined;
}

/**
 * Returns the keys that identify a group of operations across plans: the id of the group's network
 * or, if it has none, the ids of the engine networks that it removes.
 */
export function subjectsOf({ network, operations }: OperationGroup): string[] {
  if (network !== undefined) return [network];
  return operations.flatMap((operation) =>
    operation.op === "remove-engine-network" ? [operation.engineId] : []
  );
}

function isEngineWork({ op }: Operation): boolean {
  return op === "create-engine-network" || op === "restore-bridge" ||
    op === "remove-engine-network";
}
