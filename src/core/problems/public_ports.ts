import { internetAddressesOf } from "../../model/networks/internet_addresses.ts";
import { nodeName } from "../../model/nodes/node.ts";
import { isPublicNode, OPEN_LABEL, wouldOpenPorts } from "../../model/ports/exposure.ts";
import { hasLocalMesh } from "../../model/ports/node_mesh.ts";
import { publicPortList } from "../../model/ports/public_ports.ts";
import { type Check, fine } from "../../model/problem.ts";
import type { View } from "../../model/view.ts";

/** Each listed node costs a pass over all services. */
const MAX_NODES = 32;
const MAX_SERVICES = 100;

/** Lists what the internet reaches at each public node, and what it does not. */
export function* publicPortChecks(view: View): Iterable<Check> {
  // `MayReturn` is false for a node that has left the cluster.
  const nodes = [...view.all("node")].filter((one) => one.Description && one.MayReturn !== false);
  for (const node of nodes.filter(isPublicNode).slice(0, MAX_NODES)) {
    const { open, closed } = publicPortList(view, node);
    const place = `at its public address ${internetAddressesOf(node)[0]}`;
    if (open) yield fine(nodeName(node), `open ${place}: ${open}`);
    const unless = `unless the service gets the label ${OPEN_LABEL}=${nodeName(node)}`;
    if (closed) yield fine(nodeName(node), `closed ${place}, ${unless}: ${closed}`);
    const keptAway = [...view.all("service")].filter((one) => wouldOpenPorts(view, one, node))
      .map(({ Spec }) => Spec.Name).sort().slice(0, MAX_SERVICES).join(", ");
    if (!keptAway) continue;
    yield fine(
      nodeName(node),
      `kept away, because the internet would reach it, ${unless}: ${keptAway}`,
    );
  }
  for (const node of nodes.filter(hasLocalMesh)) {
    yield fine(nodeName(node), "its published ports lead only to its own tasks");
  }
}
