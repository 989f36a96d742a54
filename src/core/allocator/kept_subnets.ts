/** Gives a new network the subnet that it had under Docker Compose, if nothing is in the way. */
import { inRange } from "../../base/address_range.ts";
import { contains, overlap, parseCidr, PRIVATE_RANGES } from "../../base/cidr.ts";
import { FleetError } from "../../base/errors.ts";
import { routeInTheWay } from "../../model/networks/hidden_routes.ts";
import {
  canYield,
  givenSubnet,
  keptSubnetOf,
  lossSentence,
  withoutKeptSubnet,
} from "../../model/networks/kept_subnets.ts";
import type { IPAMConfig, NetworkSpec } from "../../model/networks/network.ts";
import { nodeName } from "../../model/nodes/node.ts";
import type { View } from "../../model/view.ts";
import { chooseSubnets } from "./ipv6_subnets.ts";
import { takenBy, usualLength } from "./subnets.ts";
import { isSharedNetwork } from "../../model/networks/shared_networks.ts";

/**
 * Why a new network cannot have its kept subnet.
 * @param routesOf whose routes count. Each node's own address and name servers always do.
 */
export function keptSubnetObstacle(
  view: View,
  spec: NetworkSpec,
  routesOf: "all nodes" | "its node",
): string | undefined {
  if (!canYield(spec)) return undefined;
  const { Subnet, Node } = keptSubnetOf(spec)!;
  const range = parseCidr(Subnet)!;
  if (!PRIVATE_RANGES.some((text) => contains(parseCidr(text)!, range))) {
    return "its addresses are public";
  }
  const taken = takenBy(view, false).find((other) => overlap(range, other.range));
  if (taken) return `${taken.by} uses addresses of it`;
  const [home] = routesOf === "its node" ? view.nodesNamed(Node) : [];
  const user = [...view.all("node")].find(({ ID, Status, Description }) => {
    const own = Description?.Overlay ?? {};
    return [Status.Addr, own.Addr, ...own.Resolvers ?? []].some((one) =>
      inRange(one ?? "", Subnet)
    ) ||
      (!home || home.ID === ID) && routeInTheWay(Subnet, own);
  });
  return user && `node ${nodeName(user)} uses addresses of it`;
}

interface Chosen {
  /** It names a kept subnet only if the network has that subnet. */
  readonly spec: NetworkSpec;
  readonly configs: [IPAMConfig, ...IPAMConfig[]];
  readonly warning?: string;
}

/** Like {@link chooseSubnets}, but prefers the kept subnet. @throws FleetError invalid */
export function keepOrChooseSubnets(view: View, spec: NetworkSpec): Chosen {
  if (isSharedNetwork(spec)) {
    // The local network that it replaces has the same subnet. Tasks avoid other nodes that use it.
    const change = { length: usualLength(view, spec), ignoresNodes: true };
    return { spec, configs: chooseSubnets(view, spec, change) };
  }
  const usual = (why?: string): Chosen => ({
    spec: withoutKeptSubnet(spec),
    configs: chooseSubnets(view, spec),
    ...(why && canYield(spec) && { warning: lossSentence(spec, why) }),
  });
  const [kept, given] = [keptSubnetOf(spec), givenSubnet(spec)];
  const obstacle = keptSubnetObstacle(view, spec, "its node");
  if (!kept || obstacle || (given ?? kept.Subnet) !== kept.Subnet) return usual(obstacle);
  const { Subnet, Gateway } = kept;
  const all = spec.IPAMOptions?.Config ?? [];
  const Config = (given ? all : [{ Subnet }, ...all])
    .map((config) => config.Subnet === Subnet ? { Gateway, ...config } : config);
  try {
    const change = { length: usualLength(view, spec), ignoresNodes: !given };
    const configs = chooseSubnets(view, { ...spec, IPAMOptions: { Config } }, change);
    return configs[0].Gateway === Gateway ? { spec, configs } : usual();
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    return usual("it does not fit the network's other settings");
  }
}
