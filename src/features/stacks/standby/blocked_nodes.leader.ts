/**
 * Asks nodes whether they are blocked for an app: a program listens at one of the app's ports, a
 * plain container uses its data, or the disk for that data has failed. The app could not start on
 * such a node, and only the node knows.
 */
import type { NodeLink } from "@/src/model/calls/call_node.ts";
import { type AppLoad, rankStandbyNodes } from "@/src/core/data/standby/standby_node.ts";
import { STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import type { StandbyNode } from "@/src/model/stacks/standby.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { isDataBlocked } from "@/src/features/volumes/jobs/find_stranger.calls.ts";
import { findTakenPort } from "@/src/model/ports/find_taken_port.ts";

/** One search for a free node asks at most this many. */
const MAX_ASKED = 8;

type Link = NodeLink & { readonly store: View };

export interface Blockage {
  /** A sentence about the program at the port. Absent if only the data is blocked. */
  readonly takenPort: string | undefined;
}

/** The running tasks of the app, and of the apps that fail over with it. They need their ports. */
export function runningTasks(view: View, { app, from, set }: AppLoad): Task[] {
  const apps = set?.apps ?? [app];
  return [...view.tasksOfNode(from ?? "")].filter(({ ServiceAnnotations, Status }) =>
    apps.includes(ServiceAnnotations?.Labels?.[STACK_LABEL] ?? "") && Status.State === "running"
  );
}

/** Undefined if the node is free, or cannot tell. */
export async function findBlockage(
  link: Link,
  load: AppLoad,
  nodeId: string,
  signal: AbortSignal,
): Promise<Blockage | undefined> {
  const tasks = runningTasks(link.store, load);
  const takenPort = await findTakenPort(link, { nodeId, tasks }, signal);
  if (takenPort !== undefined) return { takenPort };
  if (load.names.length === 0) return undefined;
  const isBlocked = await isDataBlocked(link, { nodeId, names: load.names }, signal);
  return isBlocked ? { takenPort: undefined } : undefined;
}

/** The best free node for a standby whose node is blocked; undefined if the standby must stay. */
export async function findReplacement(
  link: Link,
  load: AppLoad,
  blockedId: string,
  signal: AbortSignal,
): Promise<StandbyNode | undefined> {
  if (!canGetNewCopy(link.store, load)) return undefined;
  const candidates = rankStandbyNodes(link.store, load)
    .filter(({ ID, Status }) => ID !== blockedId && Status.State === "ready")
    .take(MAX_ASKED).toArray();
  const Blocked = [blockedId];
  for (const { ID } of candidates) {
    if (!await findBlockage(link, load, ID, signal)) return { NodeID: ID, Images: [], Blocked };
    Blocked.push(ID);
  }
  return undefined;
}

/** While the data's node is down or shuts down, the copy on the blocked node is the only way on. */
function canGetNewCopy(view: View, { set }: AppLoad): boolean {
  if (!set) return true;
  const source = view.get("node", set.from);
  return source?.Status.State === "ready" && source.Stopping === undefined;
}
