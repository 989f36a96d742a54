import { isIPv4 } from "../../base/addresses.ts";
import { addressBetween, dataPathOf } from "../../model/networks/data_path.ts";
import { isEncrypted, subnetOf } from "../../model/networks/network.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import type { Check } from "../../model/problem.ts";
import type { View } from "../../model/view.ts";
import { routeInTheWay } from "../../model/networks/hidden_routes.ts";
import { ingressNetwork } from "../../model/relations.ts";
import { renumberCommand } from "../../model/networks/renumbering.ts";

const problemOf = (node: Node, Sentence: string, WayOut: string): Check => ({
  Kind: "node-address",
  Severity: "error",
  Title: "A machine's address does not suit its networks",
  Subject: nodeName(node),
  Page: `#/node/${node.ID}`,
  Sentence,
  WayOut,
});

/** Addresses that cannot carry traffic between containers, whatever the firewalls allow. */
export function* addressChecks(view: View): Iterable<Check> {
  const ready = [...view.all("node")].flatMap((node) => {
    const path = node.Status.State === "ready" && dataPathOf(node);
    return path ? [{ node, path }] : [];
  });
  const ipv4 = ready.filter(({ path }) => isIPv4(path.local));
  const ipv6 = ready.filter(({ path }) => !isIPv4(path.local));
  const [fewer, family] = ipv4.length < ipv6.length ? [ipv4, "IPv6"] : [ipv6, "IPv4"];
  for (const { node, path } of fewer) {
    yield problemOf(
      node,
      `its address is ${path.local}, so its containers cannot reach the nodes that use ${family}`,
      `fleet address ADDRESS on ${nodeName(node)}, with an ${family} address of its machine`,
    );
  }
  yield* meshChecks(view, ready.map(({ node }) => node));
  const encrypted = [...view.all("network")].filter(isEncrypted);
  for (const { node, path } of ready.filter(({ path }) => path.outer)) {
    const isOutside = (id: string) =>
      id !== node.ID && addressBetween(dataPathOf(view.get("node", id)), path) === path.outer;
    const broken = encrypted.find(({ Gateways = {} }) =>
      Gateways[node.ID] && Object.keys(Gateways).some(isOutside)
    );
    if (!broken) continue;
    yield problemOf(
      node,
      `the encrypted network ${broken.Spec.Name} cannot pass the NAT at ${path.outer}`,
      "fleet network wireguard on",
    );
  }
}

/** Warns before the first port is published. From then on, the node reports the network itself. */
function* meshChecks(view: View, nodes: readonly Node[]): Iterable<Check> {
  const mesh = ingressNetwork(view);
  if (!mesh) return;
  const { Name } = mesh.Spec;
  for (const node of nodes.filter(({ ID }) => !mesh.Gateways?.[ID])) {
    const what = routeInTheWay(subnetOf(mesh), node.Description?.Overlay ?? {});
    if (!what) continue;
    const sentence = `it will serve no published port, because network ${Name} (${
      subnetOf(mesh)
    }) would hide ${what}`;
    yield { ...problemOf(node, sentence, renumberCommand(Name)), Severity: "warning" };
  }
}
