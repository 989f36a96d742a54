/** Describes new macvlan and ipvlan networks, and networks that stand for one engine's. */
import { inRange } from "../../base/address_range.ts";
import { FleetError } from "../../base/errors.ts";
import { lanApplicant, policyRefusal } from "../../model/access/host_access.ts";
import type { IPAMConfig, NetworkSpec } from "../../model/networks/network.ts";
import { isExternal, isLan } from "../../model/networks/node_networks.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { chooseSubnets } from "../allocator/ipv6_subnets.ts";

/** @throws FleetError forbidden */
export function checkLanPolicy(view: View, spec: NetworkSpec): void {
  const refusal = isLan(spec) &&
    policyRefusal([lanApplicant(spec.Name ?? "")], clusterOf(view)?.Policy);
  if (refusal) throw new FleetError("forbidden", refusal);
}

/** Checks a new network, and returns its subnets. @throws FleetError invalid, forbidden */
export function nodeNetworkSubnets(view: View, spec: NetworkSpec): IPAMConfig[] {
  checkLanPolicy(view, spec);
  const bad = (message: string): never => {
    throw new FleetError("invalid", `network ${spec.Name}: ${message}`);
  };
  if (spec.Ingress) bad("the routing mesh needs the driver overlay");
  // A stand-in has subnets only after a recovery, and its node's engine manages them.
  if (isExternal(spec)) return [];
  const [four, ...six] = chooseSubnets(view, spec);
  // The nodes are on this subnet too, and no task may get one of their addresses.
  const nodes = [...view.all("node")].flatMap(({ ID, Status: { Addr = "" } }) =>
    inRange(Addr, four.Subnet ?? "") ? [[`node:${ID}`, Addr] as const] : []
  ).sort();
  return [{
    ...four,
    AuxiliaryAddresses: { ...four.AuxiliaryAddresses, ...Object.fromEntries(nodes) },
  }, ...six];
}

/** Names of the networks that the nodes' engines have of their own. */
export function reportedNetworks(view: View): Set<string> {
  return new Set(
    [...view.all("node")].flatMap(({ Description }) => Description?.Overlay?.EngineNetworks ?? []),
  );
}

/** Adds the node to an external network, if only one has that name. @throws FleetError invalid */
export function withNode(view: View, spec: NetworkSpec): NetworkSpec {
  if (!isExternal(spec)) return spec;
  const { name = "", node } = spec.Driver?.Options ?? {};
  const nodes = [...view.all("node")].filter(({ ID, Description }) =>
    node ? ID === node : Description?.Overlay?.EngineNetworks?.includes(name)
  );
  if (name && nodes.length === 1) {
    return { ...spec, Driver: { ...spec.Driver, Options: { name, node: nodes[0]!.ID } } };
  }
  throw new FleetError(
    "invalid",
    `${nodes.length} nodes have a network "${name}": choose one with "fleet network create -d external --scope swarm -o name=${
      name || "NAME"
    } -o node=ID ${spec.Name}"`,
  );
}
