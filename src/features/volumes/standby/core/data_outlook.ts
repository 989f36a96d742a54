/**
 * Works out, for the list of volumes, what would happen to the slots that use some data if its node
 * were lost: which would wait for the data, and which copy could replace it.
 */
import { replicasOf } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import type { ListedVolume } from "../../inventory/volume_list.model.ts";
import type { CopiedSet } from "@/src/core/data/failover/copied_sets.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { appFailover } from "@/src/core/data/failover/app_failover.ts";
import { usableCopy } from "@/src/core/data/failover/failovers.ts";
import {
  dataOf,
  nextTaskOf,
  serviceOfSlot,
  STACK_LABEL,
  staysWithData,
} from "@/src/core/data/location/task_data.ts";
import { resumedSpec } from "@/src/model/services/stopped.ts";
import type { Task } from "@/src/model/tasks/task.ts";

type DataOutlook = Pick<ListedVolume, "Staying" | "Stopped" | "Spare" | "TakeOver" | "FailoverOf">;

/**
 * `Staying` lists the slots that would wait for the data, and `Stopped` the slots of stopped
 * services. `Spare` lists the slots that are unused since their service was scaled down. `TakeOver`
 * names the copy that a failover would use.
 * @param set the data and its standby copies, if it has a plan for copies
 */
export function dataOutlook(
  view: View,
  name: string,
  slots: readonly string[],
  set: CopiedSet | undefined,
): DataOutlook {
  const Staying: string[] = [];
  const Stopped: string[] = [];
  const Spare: string[] = [];
  for (const slot of slots) {
    // The task that the slot would start next. A slot of a global service has none.
    const task = nextTaskOf(view, slot);
    if (!task) continue;
    // `counts` is false for a folder that a task only prefers, and can start without.
    const needsData = dataOf(view, task).some((data) => data.name === name && data.counts);
    if (needsData && staysWithData(view, task)) Staying.push(slot);
    const { Spec } = view.get("service", task.ServiceID!)!;
    if (!Spec.Mode?.Replicated) continue;
    // A stopped service counts with the replicas from before its stop (`resumedSpec`). Slot 1 is
    // never spare, so a service that was scaled to 0 shows as stopped.
    const lastWantedSlot = Math.max(1, replicasOf(resumedSpec(Spec) ?? Spec));
    if (task.Slot! > lastWantedSlot && !isLive(view, task)) Spare.push(slot);
    else if (replicasOf(Spec) === 0) Stopped.push(slot);
  }
  const slotLists: DataOutlook = {
    Staying,
    ...(Stopped.length > 0 ? { Stopped } : {}),
    ...(Spare.length > 0 ? { Spare } : {}),
  };
  const copy = set && usableCopy(view, set);
  // The copy counts only if all its volumes are from one moment, and tasks may run on its node.
  if (!copy?.isOneMoment || !copy.mayRun) return slotLists;
  const TakeOver = { Node: nameOfNode(view, copy.nodeId), At: copy.at };
  const FailoverOf = set!.plan.TakeOverMs === 0 ? failoverStack(view, slots, set!) : undefined;
  return { ...slotLists, TakeOver, ...(FailoverOf && { FailoverOf }) };
}

/** The stack of the slots, if copies can replace all its data on the set's node. */
function failoverStack(
  view: View,
  slots: readonly string[],
  { from }: CopiedSet,
): string | undefined {
  const [stack] = slots.flatMap((slot) =>
    view.byName("service", serviceOfSlot(slot))?.Spec.Labels?.[STACK_LABEL] ?? []
  );
  return stack && appFailover(view, stack, [from]).kind === "possible" ? stack : undefined;
}

/** Whether the slot has a task that should run. */
const isLive = (view: View, { ServiceID = "", Slot }: Task): boolean =>
  [...view.tasksOfService(ServiceID)].some((task) =>
    task.Slot === Slot && ["ready", "running"].includes(task.DesiredState)
  );
