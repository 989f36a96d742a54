/**
 * Words the warnings about a node's "offer": the ports of tasks on other nodes that it opens to the
 * internet, because it has a public address.
 */
import { internetAddressesOf } from "../networks/internet_addresses.ts";
import { type Node, nodeName } from "../nodes/node.ts";
import { MESH_LABEL, meshCommand, meshOf } from "./node_mesh.ts";
import type { Service } from "../services/service.ts";
import type { View } from "../view.ts";
import { type Offer, publicOffers } from "./public_ports.ts";

const MAX_NAMED_PORTS = 100;

/**
 * The warnings for the plan of a deployment, about nodes whose owner has not decided on their
 * ports. `view` is the cluster as it would be after the deployment.
 */
export const publicPortWarnings = (view: View, services: readonly Service[]): string[] =>
  publicOffers(view, services).filter((offer) => isUndecided(offer) && offer.ports.length > 0)
    .map((offer) =>
      `node ${nodeName(offer.node)} offers ${textOfOffer(offer)}; ${closingAdvice(offer.node)}`
    );

/** Whether the node's owner has neither closed nor confirmed the ports. */
export const isUndecided = ({ node }: Offer): boolean => meshOf(node.Spec.Labels) === undefined;

export const textOfOffer = ({ node, ports }: Offer): string =>
  offerText(internetAddressesOf(node)[0], ports);

/** Describes an offer. The text follows a node's name and a verb such as "offers". */
export function offerText(address: string | undefined, ports: readonly string[]): string {
  const named = ports.slice(0, MAX_NAMED_PORTS);
  if (ports.length > named.length) named.push(`and ${ports.length - named.length} more`);
  const list = named.length > 0 ? `: ${named.join(", ")}` : "";
  return `the ports of tasks on other nodes at its public address ${address}${list}`;
}

export function closingAdvice(node: Node): string {
  const command = meshCommand(nodeName(node), "local");
  return `"${command}" closes them, while domains go on; ${MESH_LABEL}=all says that you want them`;
}
