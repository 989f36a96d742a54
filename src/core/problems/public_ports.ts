/** The checks of published ports: what the internet reaches, and whose firewall holds. */
import { internetAddressesOf } from "../../model/networks/internet_addresses.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { isPublicNode, OPEN_LABEL, wouldOpenPorts } from "../../model/ports/exposure.ts";
import { hasLocalMesh } from "../../model/ports/node_mesh.ts";
import { portsText, publicPortList } from "../../model/ports/public_ports.ts";
import { type Check, fine, type Problem } from "../../model/problem.ts";
import type { View } from "../../model/view.ts";
import { carriedBlocks } from "../../model/ports/guarding_nodes.ts";
import { servedPorts } from "../../model/ports/served_ports.ts";
import { meshedServices, nodesThatBlock } from "../../model/relations.ts";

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

/** Tells for which ports the firewall of an app's machine holds on the other nodes. */
export function* carriedRuleChecks(view: View): Iterable<Check> {
  if ([...nodesThatBlock(view)].length === 0) return;
  const ports = [...meshedServices(view)].flatMap((service) =>
    servedPorts(service).filter(({ PublishMode }) => PublishMode !== "host")
      .map((port) => ({ service, port }))
  );
  for (const entry of [...view.all("node")].slice(0, MAX_NODES)) {
    const blocks = ports.flatMap(({ service, port }) =>
      carriedBlocks(view, service, port, entry).map((block) => ({ ...block, service, port }))
    );
    for (const [guard, own] of Map.groupBy(blocks, (block) => block.guard)) {
      yield fine(
        nodeName(entry),
        `the firewall of ${nodeName(guard)} holds here too: ${portsText(own)}`,
      );
      const inDoubt = own.filter(({ isInDoubt }) => isInDoubt);
      if (inDoubt.length > 0) yield unreadRule(entry, guard, portsText(inDoubt));
    }
  }
}

const unreadRule = (entry: Node, guard: Node, ports: string): Problem => ({
  Kind: "firewall-rule",
  Severity: "notice",
  Title: "A machine refuses clients for the firewall of another",
  Subject: nodeName(entry),
  Page: `#/node/${entry.ID}`,
  Sentence: `it refuses every client that the firewall of ${
    nodeName(guard)
  } may block, because a rule there asks for more than addresses, as an ipset or a rate limit does: ${ports}`,
  WayOut: `add the same rules on ${nodeName(entry)}, or give the service the label ${OPEN_LABEL}=${
    nodeName(entry)
  }`,
});
