/** Lets the nodes of an upgraded cluster use their clear paths until the encrypted ones work. */
import type { Migration } from "@/src/core/control/migrations.ts";
import { proxyOf } from "@/src/model/domains/web_ports.ts";
import { ENCRYPTING_FORMAT } from "@/src/model/networks/clear_paths.ts";
import { tunnelAddressOf } from "@/src/model/networks/tunnel_plan.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { ingressNetwork } from "@/src/model/relations.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import type { View } from "@/src/model/view.ts";
import { needsTunnel, proxiedNetworks } from "./need.core.ts";

/** An upgraded node that cannot encrypt keeps its clear paths for this long. */
export const GRACE_MS = 5 * 60_000;

export const graceMigration: Migration = {
  to: ENCRYPTING_FORMAT,
  table: "node",
  convert(tx, node) {
    if (!node.MayUseClear) tx.update("node", { ...node, MayUseClear: true });
  },
};

/** The nodes whose grace is running out. It does not while a node is down or awaits its upgrade. */
export const nodesInGrace = (view: View): Node[] =>
  [...view.all("node")].filter((node) => node.MayUseClear && takesWork(node));

/** Whether the node has everything that it needs to do without its clear paths. */
export function canEncrypt(view: View, node: Node): boolean {
  const needsReceiver = proxyOf(view) !== undefined && view.count("node") > 1 &&
    ingressNetwork(view)?.Gateways?.[node.ID] !== undefined;
  if (needsReceiver && !node.Description?.Receiver?.Runs) return false;
  return tunnelAddressOf(node) !== undefined || !needsTunnel(view);
}

/** The node after its grace. An own proxy that has worked at home must not lose its apps. */
export function afterGrace(view: View, { MayUseClear: _, ...node }: Node): Node {
  const lacksTunnel = tunnelAddressOf(node) === undefined && proxiedNetworks(view).length > 0;
  return lacksTunnel ? { ...node, KeepsPrivatePaths: true } : node;
}

/** The nodes that have kept their private paths, without that exception once they need none. */
export function withoutKeptPaths(view: View): Node[] {
  return [...view.all("node")]
    .filter((node) => node.KeepsPrivatePaths && tunnelAddressOf(node) !== undefined)
    .map(({ KeepsPrivatePaths: _, ...node }) => node);
}
