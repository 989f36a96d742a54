/** The refusals and the warnings of `fleet network share`. */
import { overlap, parseCidr } from "@/src/base/cidr.ts";
import { FleetError } from "@/src/base/errors.ts";
import { jobInTheWay } from "@/src/core/control/jobs.ts";
import { busyWith } from "@/src/model/job.ts";
import { isOverlay, type Network, OPTION, subnetOf } from "@/src/model/networks/network.ts";
import { renumberCommand } from "@/src/model/networks/renumbering.ts";
import { sharingObstacle } from "@/src/model/networks/shared_networks.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { type FoundNetwork, MAX_CONTAINERS } from "../local_network.model.ts";

/** Options of a bridge with the values that a network of the cluster has too. */
const USUAL_OPTIONS: Readonly<Record<string, string>> = {
  "com.docker.network.bridge.default_bridge": "false",
  "com.docker.network.bridge.enable_icc": "true",
  "com.docker.network.bridge.enable_ip_masquerade": "true",
  "com.docker.network.bridge.host_binding_ipv4": "0.0.0.0",
  "com.docker.network.enable_ipv4": "true",
};
const BRIDGE_NAME = "com.docker.network.bridge.name";
/** These options are kept, or their loss gets a warning. */
const HARMLESS_OPTIONS = [OPTION.mtu, "com.docker.network.enable_ipv6", BRIDGE_NAME];

export const nameOfNode = (view: View, id: string): string => nodeName(view.get("node", id)!);

/** @throws FleetError invalid if a network of the cluster could not do what this one does */
export function checkLocalNetwork(view: View, name: string, local: FoundNetwork): void {
  const title = `the network ${name} of ${nameOfNode(view, local.NodeID)}`;
  if (local.Driver !== "bridge") {
    throw new FleetError(
      "invalid",
      `${title} has the driver ${local.Driver}, and only a bridge can be shared: define it in the compose files instead`,
    );
  }
  const [option] = Object.entries(local.Options)
    .filter(([key, value]) => !HARMLESS_OPTIONS.includes(key) && USUAL_OPTIONS[key] !== value);
  if (option) {
    const text = option.join("=");
    throw new FleetError(
      "invalid",
      `${title} has the option ${text}, which a network of the cluster would lose: create it again without that`,
    );
  }
  if (local.Containers.length > MAX_CONTAINERS) {
    throw new FleetError(
      "invalid",
      `${title} has more than ${MAX_CONTAINERS} containers outside fleet: remove some`,
    );
  }
}

/** @throws FleetError conflict if the cluster has another network with addresses of the subnet */
export function checkSubnetIsFree(view: View, name: string, subnet: string): void {
  const range = parseCidr(subnet)!;
  const rival = [...view.all("network")].filter(isOverlay).find((network) => {
    const other = parseCidr(subnetOf(network));
    return other && overlap(range, other);
  })?.Spec.Name;
  if (rival === undefined) return;
  const command = renumberCommand(rival);
  throw new FleetError(
    "conflict",
    `the cluster's network ${rival} has addresses of ${name} (${subnet}): first run ${command}`,
  );
}

/** @throws FleetError conflict if the service cannot get a new container now */
export function checkServiceIsIdle(view: View, name: string, service: Service): void {
  const job = jobInTheWay(view, stackOf(service), "scheduled");
  if (job) throw busyWith(job);
  if (!service.OneOff) return;
  throw new FleetError(
    "conflict",
    `the one-off container ${service.Spec.Name} is on ${name}: wait for its end, or remove it`,
  );
}

/** What is different after the change, and cannot be mended by fleet. */
export function sharingWarnings(
  view: View,
  network: Network,
  locals: readonly FoundNetwork[],
): string[] {
  return [
    ...locals.flatMap((local) => localWarnings(view, network.Spec.Name!, local)),
    ...subnetWarnings(view, network),
  ];
}

function localWarnings(view: View, name: string, local: FoundNetwork): string[] {
  const node = nameOfNode(view, local.NodeID);
  const warnings: string[] = [];
  if (local.Containers.length > 0 && view.count("node") > 1) {
    warnings.push(
      `containers outside fleet find names only on their own node: take a proxy on ${node} over with fleet up, before an app behind it moves`,
    );
  }
  if (local.Project) {
    warnings.push(
      `the project ${local.Project} has created ${name}: take it over with fleet up, or mark ${name} as external in its file before the next docker compose up`,
    );
  }
  if (local.Options[BRIDGE_NAME]) {
    warnings.push(
      `the bridge ${
        local.Options[BRIDGE_NAME]
      } of ${node} gets another name: change the firewall rules that name it`,
    );
  }
  return warnings;
}

function subnetWarnings(view: View, network: Network): string[] {
  const { Name } = network.Spec;
  const command = renumberCommand(Name);
  return [...view.all("node")].flatMap((node) => {
    const obstacle = sharingObstacle(network, node);
    if (obstacle?.kind !== "subnet") return [];
    const name = nodeName(node);
    return `apps on ${Name} cannot run on ${name}, where the network would hide ${obstacle.hides}: free these addresses there, or run ${command}`;
  }).sort();
}
