/**
 * Chooses the nodes to which a volume or folder can move. Tasks follow their data, so a node only
 * qualifies if all tasks that use the data could run there.
 */
import { type Node, nodeName } from "../../../model/nodes/node.ts";
import type { View } from "../../../model/view.ts";
import { fitOfTasks, misfitText } from "../../scheduler/fit.ts";
import { companions } from "../failover/companions.ts";
import { usersOn } from "../location/node_tasks.ts";
import { placeOn, slotsWithDataOn } from "../location/places.ts";
import { projectData, projectOfData } from "../location/project_data.ts";
import { reservedMove } from "./reservation.ts";

/**
 * The nodes to which a volume can move without harm: they can run the volume's tasks, and no other
 * replica keeps its data there under the same names.
 */
export function moveTargets(view: View, name: string, from: string): Node[] {
  return candidates(view, name, from).filter(({ obstacle }) => !obstacle).map(({ node }) => node);
}

/** Says why there are no {@link moveTargets}, by the example of the first node that takes data. */
export function whyNoMoveTarget(view: View, name: string, from: string): string {
  const [first] = candidates(view, name, from)
    .sort((a, b) => nodeName(a.node) < nodeName(b.node) ? -1 : 1);
  return first?.obstacle ?? "none is ready, active and able to receive data";
}

/** Another node that takes data, and why it cannot take this data. */
interface Candidate {
  readonly node: Node;
  readonly obstacle: string | undefined;
}

function candidates(view: View, name: string, from: string): Candidate[] {
  // A volume moves with its companions: all data that shares a task with it.
  const names = companions(view, name, from);
  const users = usersOn(view, names, from);
  const obstacleOn = (node: Node): string | undefined => {
    const [slot] = names.flatMap((name) => slotsWithDataOn(view.get("volume", name)!, node.ID));
    if (slot) return `${nodeName(node)} has the data of ${slot} under the same name`;
    const fit = fitOfTasks(view, users, node);
    return fit.fits ? undefined : misfitText(fit);
  };
  return [...view.all("node")]
    .filter((node) => node.ID !== from && acceptsData(node))
    .map((node) => ({ node, obstacle: obstacleOn(node) }));
}

function acceptsData({ Status, Spec, Description }: Node): boolean {
  if (Status.State !== "ready" || (Spec.Availability ?? "active") !== "active") return false;
  return Description?.Volumes !== undefined && Description.Volumes.Problem === undefined;
}

/**
 * The best of the {@link moveTargets}; undefined if there is none. Prefers a node with other data
 * of the same Compose project, and then the node with the fewest volumes.
 */
export function moveTarget(view: View, name: string, from: string): Node | undefined {
  const volumeCount = (id: string) =>
    [...view.all("volume")].filter((volume) => placeOn(volume, id)).length;
  // Data that is being moved counts for its destination.
  const projectNodes = projectData(view, projectOfData(view, name, from))
    .map(({ name, nodeId }) => reservedMove(view.get("volume", name))?.To ?? nodeId);
  const lacksProjectData = ({ ID }: Node): number => Number(!projectNodes.includes(ID));
  return moveTargets(view, name, from)
    .sort((a, b) =>
      lacksProjectData(a) - lacksProjectData(b) || volumeCount(a.ID) - volumeCount(b.ID) ||
      (nodeName(a) < nodeName(b) ? -1 : 1)
    )[0];
}
