/**
 * Corrects the last known state of the apps on a manager that has lost the leader and its
 * witnesses. Its lease runs out, so it stops them, and no leader can record that.
 */
import { witnessesToRenew } from "@/src/core/data/failover/lease.ts";
import type { Managers } from "@/src/model/cluster/tolerance.ts";
import { dataNames, overlaps } from "@/src/model/data/task_data.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import type { AppStatus } from "../model/app_status.ts";
import { listApps, serviceName } from "./apps.ts";

type Contacts = Pick<Managers, "managers" | "selfId">;

export function withCutOffApps(
  view: View,
  statuses: readonly AppStatus[],
  contacts: Contacts,
): readonly AppStatus[] {
  const node = view.get("node", contacts.selfId);
  if (!node || !cannotRenewLease(node, contacts)) return statuses;
  const apps = listApps(view);
  const Reason = `${nodeName(node)} hears no other machine, so it stops this before a failover`;
  return statuses.map((status) => {
    const { tasks } = apps.find(({ name, kind }) => name === status.Name && kind === status.Kind)!;
    const stopped = tasks.filter((task) => isUnderLease(node, task));
    if (stopped.length === 0) return status;
    const Service = serviceName(view.get("service", stopped[0]!.ServiceID!)!);
    const State = stopped.length === tasks.length ? "down" : "partly-down";
    return { ...status, State, Trouble: { Service, Reason } };
  });
}

/** A manager has no connection to the workers, so a witness among them counts as answering. */
function cannotRenewLease({ Lease }: Node, { managers }: Contacts): boolean {
  const silentIds = managers.filter(({ reachable }) => !reachable).map(({ nodeId }) => nodeId);
  const hasMajority = silentIds.length < managers.length / 2;
  if (hasMajority || !Lease?.Confirmed) return false;
  const answering = Lease.Witnesses.filter(({ NodeID }) => !silentIds.includes(NodeID));
  return answering.length < witnessesToRenew(Lease.Witnesses.length);
}

const isUnderLease = ({ ID, Lease }: Node, task: Task): boolean =>
  task.NodeID === ID &&
  dataNames(task).some((name) => Lease!.Data.some(({ Name }) => overlaps(name, Name)));
