/**
 * Decides whether standby copies can replace all lost data of an app, as `fleet stack failover`
 * asks.
 */
import { replicasOf, type Service } from "../../../model/services/service.ts";
import { slotName } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { placeOfSlot } from "../location/places.ts";
import { firstTaskOf } from "../location/project_data.ts";
import { neededNames, nextTaskOf, STACK_LABEL } from "../location/task_data.ts";
import { isLostOn } from "../location/reach.ts";
import { type CopiedSet, copiedSetOf } from "./copied_sets.ts";
import { type UsableCopy, usableCopy } from "./failovers.ts";

/** A volume or folder on a node. */
interface DataOnNode {
  readonly name: string;
  readonly nodeId: string;
}

export interface SetWithCopy {
  readonly set: CopiedSet;
  readonly copy: UsableCopy;
}

export type AppFailover =
  | { readonly kind: "no-data" }
  /** All data of the app is on the nodes `nodeIds`, which are not lost. */
  | { readonly kind: "not-lost"; readonly nodeIds: readonly string[] }
  /** No ready node has a copy of this lost data, together with the rest of its set. */
  | { readonly kind: "no-copy"; readonly lost: readonly DataOnNode[] }
  /** The tasks of this set may not run on the node with its copy. */
  | { readonly kind: "no-fit" } & SetWithCopy
  | { readonly kind: "possible"; readonly sets: readonly SetWithCopy[] };

export const servicesOfApp = (view: View, app: string): Service[] =>
  [...view.all("service")].filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === app);

/** @param silent ids of nodes that count as lost although the store still has them as ready */
export function appFailover(view: View, app: string, silent: readonly string[] = []): AppFailover {
  const data = servicesOfApp(view, app).flatMap((service) => neededData(view, service));
  if (data.length === 0) return { kind: "no-data" };
  const lost = data.filter(({ name, nodeId }) =>
    silent.includes(nodeId) || isLostOn(view, name, nodeId)
  );
  if (lost.length === 0) {
    return { kind: "not-lost", nodeIds: [...new Set(data.map(({ nodeId }) => nodeId))] };
  }
  const { sets, uncopied } = findCopies(view, lost, silent);
  if (uncopied.length > 0) return { kind: "no-copy", lost: uncopied };
  const unfit = sets.find(({ copy }) => !copy.mayRun);
  return unfit ? { kind: "no-fit", ...unfit } : { kind: "possible", sets };
}

/** Sorts lost data into the sets that have a copy on a node that answers, and the rest. */
function findCopies(
  view: View,
  lost: readonly DataOnNode[],
  silent: readonly string[],
): { sets: SetWithCopy[]; uncopied: DataOnNode[] } {
  const sets: SetWithCopy[] = [];
  const uncopied: DataOnNode[] = [];
  for (const { name, nodeId } of lost) {
    const isInEarlierSet = sets.some(({ set }) => set.from === nodeId && set.names.includes(name));
    if (isInEarlierSet) continue;
    const set = copiedSetOf(view, name, nodeId);
    const copy = set && usableCopy(view, set);
    if (set && copy && !silent.includes(copy.nodeId)) sets.push({ set, copy });
    else uncopied.push({ name, nodeId });
  }
  return { sets, uncopied };
}

/** The data that the service's replicas have used, and without which they do not start. */
function neededData(view: View, service: Service): DataOnNode[] {
  const { Mode, Name } = service.Spec;
  // The data of a global service belongs to its node.
  if (Mode?.Global || Mode?.GlobalJob) return [];
  const tasks = [firstTaskOf(view, service)];
  for (let slot = 2; slot <= replicasOf(service.Spec); slot++) {
    tasks.push(nextTaskOf(view, `${Name}.${slot}`)!);
  }
  const needed: DataOnNode[] = [];
  for (const task of tasks) {
    for (const name of neededNames(view, task)) {
      const lastUsed = placeOfSlot(view.get("volume", name), slotName(task));
      // Data on network storage is not lost with a node, and dismissed data is no longer wanted.
      if (!lastUsed || lastUsed.Shared || lastUsed.Dismissed) continue;
      needed.push({ name, nodeId: lastUsed.NodeID });
    }
  }
  return needed;
}
