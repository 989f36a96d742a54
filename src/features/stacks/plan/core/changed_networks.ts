/** Warns about networks that exist with other settings than the compose file asks for. */
import type { DesiredStack, NetworkRequest } from "@/src/core/stack/convert/desired.ts";
import type { View } from "@/src/model/view.ts";
import { parseCidr } from "@/src/base/cidr.ts";
import { isOverlay, type Network, subnetOf } from "@/src/model/networks/network.ts";
import { renumberCommand } from "@/src/model/networks/renumbering.ts";
import { isExternal } from "@/src/model/networks/node_networks.ts";
import { isSharedNetwork } from "@/src/model/networks/shared_networks.ts";

/**
 * Returns a message for each of the stack's networks whose settings differ from those in the
 * compose file. The differences are only reported, because a deployment cannot change a network
 * while tasks are attached to it.
 */
export function changedNetworks(
  view: View,
  { networks }: DesiredStack,
): string[] {
  return networks.flatMap((wanted) => {
    const found = view.byName("network", wanted.Name);
    // No file describes a stand-in for an engine's network.
    if (!found || isExternal(found.Spec)) return [];
    const differences = differencesOf(wanted, found);
    if (differences.length === 0) return [];
    const advice = adviceFor(wanted, found, differences.length);
    return [`network ${wanted.Name} is not changed (${differences.join("; ")}): ${advice}`];
  });
}

/**
 * An overlay network can get another subnet while it is in use. Any other change needs a new
 * network.
 */
function adviceFor(wanted: NetworkRequest, found: Network, differenceCount: number): string {
  const subnet = wanted.IPAM?.Config?.map(({ Subnet }) => String(Subnet ?? "")).find(parseCidr);
  const differsOnlyInSubnet = differenceCount === 1 && subnet && subnet !== subnetOf(found);
  if (differsOnlyInSubnet && isOverlay(found)) {
    const command = `${renumberCommand(wanted.Name)} --subnet ${subnet}`;
    return `write ${subnetOf(found)} in the file, or run "${command}"`;
  }
  return `to change it, remove the services that use it, run "fleet network rm ${wanted.Name}" and deploy again`;
}

function differencesOf(wanted: NetworkRequest, { Spec, IPAMOptions }: Network): string[] {
  const differences: string[] = [];
  const compare = (name: string, inCluster: unknown, inFile: unknown) => {
    if (inCluster !== inFile) {
      differences.push(`${name} is ${shown(inCluster)}, but ${shown(inFile)} in the file`);
    }
  };
  compare("driver", Spec.Driver?.Name, wanted.Driver);
  compare("internal", Spec.Internal ?? false, wanted.Internal);
  // A shared network is attachable for the containers that its local network had.
  if (!isSharedNetwork(Spec)) compare("attachable", Spec.Attachable ?? false, wanted.Attachable);
  for (const name of new Set([...Object.keys(wanted.Options ?? {}), "encrypted"])) {
    compare(name, Spec.Driver?.Options?.[name], wanted.Options?.[name]);
  }
  for (const [name, value] of Object.entries(wanted.Labels ?? {})) {
    // A network from an import or an older version can lack fleet's own labels.
    if (!/^(com\.docker|io\.fleet)\./.test(name)) {
      compare(`label ${name}`, Spec.Labels?.[name], value);
    }
  }
  const subnets = IPAMOptions?.Config?.map(({ Subnet }) => Subnet);
  for (const { Subnet } of wanted.IPAM?.Config ?? []) {
    if (Subnet && subnets && !subnets.includes(String(Subnet))) {
      compare("subnet", subnets.join(", "), Subnet);
    }
  }
  return differences;
}

/**
 * Formats a setting. An empty value is shown as "set", because options such as `encrypted` have no
 * value.
 */
function shown(value: unknown): string {
  if (value === undefined) return "not set";
  return value === "" ? "set" : String(value);
}
