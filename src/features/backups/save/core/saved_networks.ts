/**
 * The networks of a stack in its backup: its own, and the shared networks and stand-ins that it
 * uses. With them, a recovery on a new machine needs no `docker network create`.
 */
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { NetworkSpec } from "@/src/model/networks/network.ts";
import { isExternal } from "@/src/model/networks/node_networks.ts";
import { isSharedNetwork, savedNetwork } from "@/src/model/networks/shared_networks.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { stackDatasets, stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";

export function networksToSave(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
): NetworkSpec[] {
  const used = specs.flatMap(({ TaskTemplate }) => TaskTemplate?.Networks ?? []);
  return [...view.all("network")]
    .filter((network) => stackOf(network) === stack || isSharedNetwork(network.Spec))
    .filter(({ ID }) => used.some(({ Target }) => Target === ID))
    .map(({ Spec }) => withLocalSubnet(view, Spec));
}

/** The saved networks that the cluster lacks. A stand-in whose node is gone gets another node. */
export function networksToCreate(
  view: View,
  stack: string,
  saved: readonly NetworkSpec[],
): NetworkSpec[] {
  return saved.filter(({ Name = "" }) => !savedNetwork(view, Name)).map((spec) => {
    const { name = "", node = "" } = spec.Driver?.Options ?? {};
    if (!isExternal(spec) || view.get("node", node)) return spec;
    return onNode(spec, newNodeId(view, stack, name));
  });
}

/** Gives all stand-ins to the one node that is left after the loss of all machines. */
export function moveStandIns(tx: Transaction, nodeId: string): void {
  for (const network of [...tx.all("network")].filter(({ Spec }) => isExternal(Spec))) {
    tx.update("network", { ...network, Spec: onNode(withLocalSubnet(tx, network.Spec), nodeId) });
  }
}

/** The node with the stack's data, or else one with such a network, or else the first ready one. */
function newNodeId(view: View, stack: string, network: string): string {
  const ready = [...view.all("node")].filter(({ Status }) => Status.State === "ready")
    .sort((a, b) => a.ID < b.ID ? -1 : 1);
  const withData = stackDatasets(view, stack).map(({ place }) => place.NodeID);
  const node = ready.find(({ ID }) => withData.includes(ID)) ??
    ready.find(({ Description }) => Description?.Overlay?.EngineNetworks?.includes(network)) ??
    ready[0];
  return node?.ID ?? "";
}

const onNode = (spec: NetworkSpec, node: string): NetworkSpec => (
  { ...spec, Driver: { ...spec.Driver, Options: { ...spec.Driver?.Options, node } } }
);

/** Adds the subnet that its node has reported to a stand-in. A node that lacks it then creates it. */
function withLocalSubnet(view: View, spec: NetworkSpec): NetworkSpec {
  if (!isExternal(spec)) return spec;
  const { name, node = "" } = spec.Driver?.Options ?? {};
  const bridge = view.get("node", node)?.Description?.Overlay?.EngineBridges
    ?.find(({ Name }) => Name === name);
  if (!bridge) return spec;
  const IPAMOptions = { Driver: "default", Config: bridge.Subnets };
  return { ...spec, Internal: bridge.Internal, IPAMOptions };
}
