/**
 * The rule that no standby copy replaces data by itself if it is older than a planned stop. A
 * failover would throw away writes that are safe on the disk, so it needs a person or a last copy.
 */
import type { PlannedStop, StopCause } from "../../../model/data/planned_stop.ts";
import type { View } from "../../../model/view.ts";
import { placeOn } from "../location/places.ts";
import type { CopiedSet } from "./copied_sets.ts";
import { stopOfAbsentNode } from "./planned_stops.ts";

/** The `names` of a set's volumes and folders, and the id of their node (`from`). */
type Data = Pick<CopiedSet, "names" | "from">;

/** The planned stop of each of the set's names, in their order; undefined for data in service. */
function stopsOf(view: View, { names, from }: Data): (PlannedStop | undefined)[] {
  const node = view.get("node", from);
  const isDown = node?.Status.State === "down";
  return names.map((name) => {
    const place = placeOn(view.get("volume", name), from);
    // The leader may not have stored yet what the node said as it went down.
    return place && isDown ? stopOfAbsentNode(node, place) : place?.Stop;
  });
}

const isCopiedTo = (stop: PlannedStop | undefined, nodeId: string): boolean =>
  stop?.CopiedTo?.includes(nodeId) ?? false;

/**
 * The cause of a planned stop that is newer than the set's copy on the node `nodeId`. While there
 * is one, only a person can start the set's tasks from that copy.
 */
export const stopAfterCopy = (view: View, set: Data, nodeId: string): StopCause | undefined =>
  stopsOf(view, set).find((stop) => stop && !isCopiedTo(stop, nodeId))?.Cause;

/** Whether the set's copy on the node has every write, because all its data has stopped before. */
export const hasEveryWrite = (view: View, set: Data, nodeId: string): boolean =>
  stopsOf(view, set).every((stop) => isCopiedTo(stop, nodeId));

/** Whether some of the set's data has stopped, and the node could get its last copy now. */
export const lacksLastCopy = (view: View, set: Data, nodeId: string): boolean =>
  stopsOf(view, set).some((stop) => stop?.SettledAt !== undefined && !isCopiedTo(stop, nodeId));

/**
 * The time at which the writes ended, by the name of each stopped volume or folder. If such a time
 * changes during a copy, a task has run meanwhile, and the copy does not count as a last one.
 */
export function settledTimes(view: View, set: Data): Record<string, string> {
  const entries: [name: string, settledAt: string][] = [];
  for (const [index, stop] of stopsOf(view, set).entries()) {
    if (stop?.SettledAt !== undefined) entries.push([set.names[index]!, stop.SettledAt]);
  }
  return Object.fromEntries(entries);
}

const STOP_TEXTS: Record<StopCause, (node: string) => string> = {
  shutdown: (node) => `${node} was shut down`,
  leave: (node) => `${node} left the cluster`,
  agent: (node) => `the agent of ${node} was stopped`,
  engine: (node) => `the Docker Engine of ${node} stopped`,
  drain: (node) => `${node} was drained`,
  tasks: (node) => `its tasks on ${node} were stopped`,
  managers: (node) => `${node} may have been shut down while the cluster had no leader`,
  removal: (node) => `${node} was removed while it ran`,
};

/** Why tasks wait although their data has a copy. It continues a sentence after "because". */
export const olderCopyText = (cause: StopCause, nodeName: string): string =>
  `${STOP_TEXTS[cause](nodeName)}, and the copy may lack the last writes`;
