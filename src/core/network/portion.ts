import type { Operation, OperationGroup } from "./operations.ts";

/**
 * The most operations on engine networks in one pass; the rest are deferred. A stock engine takes a
 * third of a second for each.
 */
const ENGINE_WORK = 4;

export interface Portion {
  readonly now: readonly OperationGroup[];
  readonly later: readonly OperationGroup[];
}

/**
 * Selects the groups for one pass, so that some networks become ready early instead of all at the
 * very end. Groups that failed before come last, so that they do not delay other networks.
 * @param failed subjects of the failed groups ({@link subjectsOf}), in the order of their next
 * attempts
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
    // A removal that failed before does not count towards the limit: it can fail for minutes, until
    // a container has stopped, and must not delay other networks.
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
 * Whether the group is the plan's initial cleanup of leftovers. This group always runs, because
 * leftovers can block other networks.
 */
function isRemoval(group: OperationGroup, groups: readonly OperationGroup[]): boolean {
  return group === groups[0] && group.network === undefined;
}

/**
 * Returns keys for recognizing the group in later plans: its network id, or the ids of the engine
 * networks that it removes.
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
