import { FleetError } from "../../base/errors.ts";
import { checkNodeName } from "../../model/names.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { holderOf } from "../../model/nodes/node_names.ts";
import { nodeRemoval } from "../../model/nodes/node_removal.ts";
import type { View } from "../../model/view.ts";
import type { ControlContext } from "./context.ts";
import { find, findVersion } from "./lookup.ts";
import type { ControlArgs } from "./methods.ts";
import { forgetNode } from "./volume_places.ts";
import { checkPromotion } from "../../model/upgrade/new_managers.ts";
import { nameOfNode } from "../data/waits/phrases.ts";
import { checkMeshLabel } from "./node_mesh.ts";

/**
 * Changes a node's name, labels, availability and desired role. The node's actual role is changed
 * later, by a loop on the leader (the "role manager").
 */
export function updateNode(context: ControlContext, args: ControlArgs<"node.update">): null {
  const { tx } = context;
  checkNodeName(args.spec.Name);
  const node = findVersion(tx, "node", args.id, args.version);
  checkMeshLabel(args.spec.Labels, node);
  // A user accepts a node's newly reported host name by renaming the node to that name. From then
  // on, constraints match the new host name.
  const accepted = args.spec.Name !== undefined && args.spec.Name === node.ReportedHostname;
  if (args.spec.Name && (accepted || args.spec.Name !== node.Spec.Name)) {
    checkNameIsFree(tx, node, args.spec.Name);
  }
  const spec = {
    ...args.spec,
    Labels: args.spec.Labels ?? {},
    Role: args.spec.Role ?? "worker",
    Availability: args.spec.Availability ?? "active",
  };
  const wasManager = node.Spec.Role === "manager";
  if (wasManager && spec.Role === "worker") checkDemotion(context, node);
  if (!wasManager && spec.Role === "manager") checkPromotion(tx, node);
  tx.update("node", { ...(accepted ? withReportedName(node) : node), Spec: spec });
  return null;
}

function withReportedName({ ReportedHostname, ...node }: Node): Node {
  return { ...node, Description: { ...node.Description, Hostname: ReportedHostname! } };
}

/**
 * Node names are unique, and a node's host name also counts as its name.
 * @throws FleetError conflict
 */
function checkNameIsFree(view: View, { ID }: Node, name: string): void {
  const other = holderOf(view, ID, name);
  if (!other) return;
  const whose = nodeName(other) === name ? "" : ` (${nodeName(other)}, whose host name it is)`;
  const gone = other.Status.State === "down"
    ? `, which is down: remove that one first (fleet node rm ${other.ID}), or choose another name`
    : "; choose another one";
  throw new FleetError("conflict", `the name ${name} is taken by node ${other.ID}${whose}${gone}`);
}

/**
 * Refuses a demotion that would stop the cluster.
 * @throws FleetError invalid
 */
function checkDemotion({ tx, managers }: ControlContext, node: Node): void {
  const wanted = [...tx.all("node")].filter((other) => other.Spec.Role === "manager");
  if (wanted.length <= 1) {
    throw new FleetError(
      "invalid",
      "attempting to demote the last manager of the swarm",
    );
  }
  assertQuorumWithout(managers, node.ID, { view: tx, doing: "demoting" });
}

/**
 * Checks that a majority of the remaining managers can be reached.
 * @throws FleetError invalid
 */
export function assertQuorumWithout(
  managers: ControlContext["managers"],
  nodeId: string,
  { view, doing }: { readonly view: View; readonly doing: string },
): void {
  const left = managers.filter((manager) => manager.nodeId !== nodeId);
  if (left.length === managers.length) return;
  const reachable = left.filter((manager) => manager.reachable).length;
  const quorum = Math.floor(left.length / 2) + 1;
  if (reachable >= quorum) return;
  const name = (id: string) => nameOfNode(view, id);
  if (left.length === 0) {
    throw new FleetError(
      "invalid",
      `node ${
        name(nodeId)
      } is still the only manager: demote it when the promoted node is a manager, too (fleet node ls)`,
    );
  }
  const lost = left.filter((manager) => !manager.reachable).map((manager) => name(manager.nodeId));
  throw new FleetError(
    "invalid",
    `${doing} node ${
      name(nodeId)
    } would lose the quorum: of the ${left.length} managers left only ${reachable} ` +
      `can be reached and ${quorum} are needed; bring back ${lost.join(", ")} first`,
  );
}

/**
 * Removes a node and blocks its certificate from now on.
 * @throws FleetError invalid if the node is a manager. Unless `force` is set, also throws if the
 * node has connected at least once and is not down.
 */
export function removeNode(context: ControlContext, args: ControlArgs<"node.remove">): null {
  const { tx, nowMs, managers } = context;
  const node = find(tx, "node", args.id);
  // A node without a description has joined, but never connected.
  const wasHere = node.Description !== undefined;
  const isMember = managers.some((manager) => manager.nodeId === node.ID);
  if (isMember || (wasHere && node.Spec.Role === "manager")) {
    throw new FleetError(
      "invalid",
      `node ${node.ID} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal`,
    );
  }
  if (!args.force && wasHere && node.Status.State !== "down") {
    throw new FleetError(
      "invalid",
      `node ${node.ID} is not down and can't be removed; stop it first or use --force`,
    );
  }
  for (const change of nodeRemoval(tx, [node], nowMs)) tx.perform(change);
  forgetNode(tx, node.ID);
  return null;
}
