/** Records on which node the owner has put each stack; see `src/model/ports/exposure.ts`. */
import type { Migration } from "@/src/core/control/migrations.ts";
import { projectData } from "@/src/core/data/location/project_data.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import type { ChosenNode } from "@/src/model/ports/chosen_node.ts";
import { chosenAs, hasPublicIPv4, isPublicNode } from "@/src/model/ports/exposure.ts";
import type { Applied, View } from "@/src/model/view.ts";
import type { Stack } from "../../records/model/stack.ts";
import { nodesThatBlock } from "@/src/model/relations.ts";

/** The field of a stack that the owner puts on this node. */
export function putOn(view: View, nodeId: string): Pick<Stack, "Chosen"> {
  const node = view.get("node", nodeId);
  return node ? { Chosen: chosenAs(view, node) } : {};
}

/** The choice decides at which nodes ports are open, and the home's firewall for which clients. */
export function chosenReach(view: View, change: Applied): string[] {
  if (change.table !== "stack") return [];
  const { object, previous } = change;
  const hasOtherGuard = homeIdOf(object) !== homeIdOf(previous) &&
    [...nodesThatBlock(view)].length > 0;
  if (!hasOtherGuard && isSameJson(object.Chosen, previous?.Chosen)) return [];
  return [...view.all("node")].map(({ ID }) => ID);
}

export const homeIdOf = (stack: Stack | undefined): string | undefined =>
  stack?.Home?.Away?.HomeID ?? stack?.Home?.NodeID;

/** The stacks come first, because the founder's record puts the rule in force. */
export const chosenMigrations: readonly Migration[] = [{
  to: 8,
  table: "stack",
  convert(tx, stack) {
    const home = tx.get("node", homeIdOf(stack) ?? "");
    if (stack.Chosen || !home) return;
    // The scheduler may have chosen a home, and a home without a public address opens nothing.
    if (isPublicNode(home) && !wasPutOn(tx, stack.ID, home.ID)) return;
    tx.update("stack", { ...stack, Chosen: chosenAs(tx, home) });
  },
}, {
  to: 8,
  table: "cluster",
  convert(tx, cluster) {
    if (!cluster.Founder) tx.update("cluster", { ...cluster, Founder: founderOf(tx, cluster) });
  },
}];

/** Whether a person has deployed the stack from a folder on the node, or has moved its data there. */
function wasPutOn(view: View, stack: string, nodeId: string): boolean {
  const hasFolder = [...view.all("version")].some(({ Stack, Folder }) =>
    Stack === stack && Folder?.Origin?.Node === nodeId
  );
  return hasFolder || projectData(view, stack).some(({ name }) => {
    const move = view.get("volume", name)?.LastMove;
    return move?.To === nodeId && move.Cause === undefined && move.Problem === undefined;
  });
}

/** The first node is as old as its cluster. If it is gone, only public nodes make a public cluster. */
function founderOf(view: View, cluster: Cluster): ChosenNode {
  const nodes = [...view.all("node")];
  const first = nodes.find(({ CreatedAt }) => timeMs(CreatedAt) === timeMs(cluster.CreatedAt));
  if (first) return { NodeID: first.ID, IsPublic: hasPublicIPv4(first) };
  return { NodeID: "", IsPublic: nodes.every((node) => chosenAs(view, node).IsPublic) };
}
