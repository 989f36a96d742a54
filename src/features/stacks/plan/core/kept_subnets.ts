/** Gives the networks that a deployment creates the subnets that they had under Docker Compose. */
import { keptSubnetObstacle } from "@/src/core/allocator/kept_subnets.ts";
import { withoutSubnets } from "@/src/core/control/networks.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { lossSentence, withKeptSubnet } from "@/src/model/networks/kept_subnets.ts";
import type { NetworkSpec } from "@/src/model/networks/network.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { isNodeNetwork } from "@/src/model/networks/node_networks.ts";
import type { View } from "@/src/model/view.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { FreedSubnet } from "../../writes/write.model.ts";

type NodeSubnets = readonly FreedSubnet[];

interface Deploying {
  readonly stack: string;
  /** The node that Compose's networks are on, in a takeover. */
  readonly nodeId: string;
  /** Set if the deployment takes the project over from Compose. */
  readonly takeover: DeployRequest["Takeover"];
  readonly isAdministrator: boolean;
  /** The subnets that nodes still report, although they no longer have them. */
  readonly freed: NodeSubnets;
}

interface NewNetwork {
  readonly spec: NetworkSpec;
  readonly warning?: string;
  /**
   * The nodes that report the subnet as in use. The caller can ask them again, because a report can
   * be outdated.
   */
  readonly subnetsToRecheck?: NodeSubnets;
}

/**
 * Gives a new network the subnet that it had earlier. If something prevents that, the spec stays as
 * it is, and a warning says why.
 * @param plain the network's spec as the compose file has it
 */
export function keepingSubnet(view: View, plain: NetworkSpec, deploying: Deploying): NewNetwork {
  // In a takeover, the subnet comes from Compose's network. Later, the stack's record has it.
  const fromCompose = entryOf(deploying.takeover?.Addresses, plain.Name!);
  const node = view.get("node", deploying.nodeId);
  const kept = fromCompose && node
    ? { ...fromCompose, Node: nodeName(node) }
    : entryOf(view.get("stack", deploying.stack)?.Subnets, plain.Name!);
  // A LAN, or a network that stands for one of a node's engine, keeps no subnet.
  if (!kept || isNodeNetwork(plain)) return { spec: plain };

  const spec = withKeptSubnet(plain, kept);
  const corrected = withoutFreedSubnets(view, deploying.freed);
  // Whose routes must leave room for the subnet. Only if an administrator brings back a recorded
  // subnet is it enough to check the node that the subnet comes from.
  const routesOf = fromCompose || !deploying.isAdministrator ? "all nodes" : "its node";
  const obstacle = keptSubnetObstacle(corrected, spec, routesOf);
  if (!obstacle) return { spec };

  const subnetsToRecheck = [...corrected.nodesNamed(kept.Node)]
    .filter(({ Description }) => Description?.Overlay?.Subnets?.includes(kept.Subnet))
    .map(({ ID }) => ({ nodeId: ID, subnet: kept.Subnet }));
  return { spec: plain, warning: lossSentence(spec, obstacle), subnetsToRecheck };
}

/** Ignores inherited keys, because a network can have a name such as `constructor`. */
function entryOf<T>(byName: Readonly<Record<string, T>> | undefined, name: string): T | undefined {
  return byName && Object.hasOwn(byName, name) ? byName[name] : undefined;
}

/** The store as if the nodes had reported the change. The transaction is never committed. */
function withoutFreedSubnets(view: View, freed: NodeSubnets): Transaction {
  const tx = new Transaction(view, 0);
  for (const { nodeId, subnet } of freed) withoutSubnets(tx, nodeId, [subnet]);
  return tx;
}
