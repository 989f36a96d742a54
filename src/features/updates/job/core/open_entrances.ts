/**
 * Finds the entrances of an app that a safe update cannot close. Clients can write through them
 * while the new version is on trial, and an undo sets those writes aside.
 */
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { isOnHostNetwork } from "@/src/model/domains/service_domains.ts";
import type { Network } from "@/src/model/networks/network.ts";
import { isExternal, isLan } from "@/src/model/networks/node_networks.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { servicesOnNetwork, tasksOnNetwork } from "@/src/model/relations.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { sharingOf } from "@/src/model/services/sharing.ts";
import type { View } from "@/src/model/view.ts";
import { nodesAround } from "./closed_networks.ts";
import { servicesOf, withNetworkIds } from "./records.ts";

/** Each entrance in words, such as `port 53 of dns_app (mode=host)`. */
export function openEntrances(view: View, stack: string, specs: readonly ServiceSpec[]): string[] {
  return [...new Set(specs.flatMap((spec) => entrancesOf(view, stack, spec)))];
}

function entrancesOf(view: View, stack: string, spec: ServiceSpec): string[] {
  if (isOnHostNetwork(view, spec)) return [`${spec.Name}, which is on its host's network`];
  return [...hostPorts(spec), ...borrowedNetworks(spec), ...openNetworks(view, stack, spec)];
}

/** Ports that the engine publishes itself, past fleet's routing. */
function hostPorts(spec: ServiceSpec): string[] {
  return (spec.EndpointSpec?.Ports ?? [])
    .filter((port) => port.PublishMode === "host")
    .map((port) => `port ${port.PublishedPort ?? port.TargetPort} of ${spec.Name} (mode=host)`);
}

/** From `network_mode: container:NAME`. */
function borrowedNetworks(spec: ServiceSpec): string[] {
  return sharingOf(spec.TaskTemplate?.ContainerSpec)
    .filter(({ key, kind }) => key === "network_mode" && kind === "container")
    .map(({ name }) => `${spec.Name}, which has the network of the container ${name}`);
}

function openNetworks(view: View, stack: string, spec: ServiceSpec): string[] {
  const attachments = withNetworkIds(view, spec).TaskTemplate?.Networks ?? [];
  const networks = attachments.flatMap(({ Target = "" }) => view.get("network", Target) ?? []);
  return networks.flatMap((network) => openNetwork(view, stack, network) ?? []);
}

/** The network in words, if strangers can reach the app through it. */
function openNetwork(view: View, stack: string, network: Network): string | undefined {
  const { name, ownerId } = identityOf(network);
  const lansOfOwner = view.get("node", ownerId)?.Description?.Overlay?.EngineLans;
  if (isLan(network.Spec) || lansOfOwner?.includes(name)) {
    return `the network ${name}, which is a LAN`;
  }
  if (!canOthersUse(view, stack, network)) return undefined;
  const unable = nodeThatCannotClose(view, stack, network);
  if (!unable) return undefined;
  const node = nodeName(unable);
  return `the network ${name}, because ${node} has no nftables for bridges`;
}

/**
 * The name by which people know the network. An external network stands for a Docker network of one
 * node, its owner. Other networks have an empty `ownerId`.
 */
function identityOf({ Spec }: Network): { name: string; ownerId: string } {
  const options = isExternal(Spec) ? Spec.Driver?.Options : undefined;
  return { name: options?.name ?? Spec.Name ?? "", ownerId: options?.node ?? "" };
}

/** Closing needs every node through which the network's traffic reaches the app. */
function nodeThatCannotClose(view: View, stack: string, network: Network): Node | undefined {
  const nodeIds = [
    identityOf(network).ownerId,
    ...Object.keys(network.Gateways ?? {}),
    ...nodesAround(view, servicesOf(view, stack)),
  ];
  const nodes = nodeIds.flatMap((id) => view.get("node", id) ?? []);
  return nodes.find(({ Description }) => !Description?.Overlay?.ClosesApps);
}

/** Whether a container of another app, or one outside fleet, can be on the network. */
function canOthersUse(view: View, stack: string, { ID, Spec }: Network): boolean {
  if (Spec.Name === "none") return false;
  if (isExternal(Spec) || Spec.Labels?.[STACK_LABEL] !== stack) return true;
  const hasOtherStack = [...servicesOnNetwork(view, ID)]
    .some((service) => service.Spec.Labels?.[STACK_LABEL] !== stack);
  const hasPlainContainer = [...tasksOnNetwork(view, ID)]
    .some((task) => task.Spec.NetworkAttachmentSpec);
  return hasOtherStack || hasPlainContainer;
}
