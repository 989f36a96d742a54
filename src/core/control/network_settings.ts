/** Checks a service's network settings against the cluster. */
import { inRange } from "../../base/address_range.ts";
import { FleetError } from "../../base/errors.ts";
import { type EndpointOptions, optionsOf } from "../../model/networks/endpoint_options.ts";
import { blocksLength, ipv6For, subnet6Of } from "../../model/networks/ipv6_addresses.ts";
import { type Network, subnetOf, withoutLength } from "../../model/networks/network.ts";
import { isExternal, KEPT_FOR, optionRefusal } from "../../model/networks/node_networks.ts";
import { hasPortAddresses, isLoopback, portAddresses } from "../../model/ports/port_addresses.ts";
import { reportedAddresses } from "../../model/relations.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { View } from "../../model/view.ts";
import { AddressPool } from "../allocator/address_pool.ts";
import { fixedAddresses, holderOf } from "../allocator/fixed_addresses.ts";
import { isGoing } from "./network_removal.ts";
import { checkLanPolicy } from "./node_networks.ts";
import { eachPort } from "../../model/ports/port_ranges.ts";

/** @throws FleetError invalid, forbidden, unavailable */
export function checkNetworkSettings(view: View, spec: ServiceSpec, serviceId: string): void {
  for (const use of spec.TaskTemplate?.Networks ?? []) {
    const network = view.get("network", use.Target ?? "");
    if (!network) continue;
    checkLanPolicy(view, network.Spec);
    const bad = (message: string): never => {
      throw new FleetError("invalid", `${spec.Name} on network ${network.Spec.Name}: ${message}`);
    };
    const refusal = optionRefusal(network.Spec.Driver?.Name ?? "", optionsOf(use)) ??
      (isExternal(network.Spec) ? undefined : outsideSubnets(network, optionsOf(use)));
    if (refusal) bad(refusal);
    for (const address of fixedAddresses(use)) {
      const holder = holderOf(view, network, address, {
        serviceId,
        ignores: (task) => isGoing(view, task),
      });
      if (holder) bad(`${holder} has the address ${address}: choose another one`);
    }
  }
}

/** Why the network cannot give a service its fixed addresses; undefined if it can. */
export function outsideSubnets(network: Network, options: EndpointOptions): string | undefined {
  const { ipv4_address: four, ipv6_address: six } = options;
  const [subnet, subnet6] = [subnetOf(network), subnet6Of(network)];
  if (four && !subnet) return "ipv4_address needs a network that you created with a subnet";
  if (four && !isHostAddress(network, four)) {
    return `${four} is reserved, or outside ${subnet}: choose another address`;
  }
  if (!six) return undefined;
  if (!subnet6) return "ipv6_address needs a network with enable_ipv6: create it again with that";
  const blocks = `${ipv6For(withoutLength(subnet), subnet, subnet6)}/${blocksLength(subnet)}`;
  if (inRange(six, subnet6) && !inRange(six, blocks)) return undefined;
  return `${six} must be inside ${subnet6} and outside ${blocks}: choose another address`;
}

function isHostAddress({ IPAMOptions }: Network, address: string): boolean {
  const config = IPAMOptions?.Config?.[0] ?? {};
  const others = Object.entries(config.AuxiliaryAddresses ?? {}).filter(([name]) =>
    !name.startsWith(KEPT_FOR)
  );
  return new AddressPool({ ...config, AuxiliaryAddresses: Object.fromEntries(others) }).isFree(
    address,
  );
}

export const haveToldNetworks = (view: View): boolean =>
  [...view.all("node")].every(({ Description }) => Description?.Overlay?.Subnets?.length);

/** Warns of IPv4 addresses of ports that are on no network of any node. */
export function portAddressWarnings(view: View, spec: ServiceSpec): string[] {
  if (!hasPortAddresses(spec.TaskTemplate)) return [];
  const addressesOf = portAddresses(spec);
  return [...new Set(eachPort(spec.EndpointSpec?.Ports).flatMap((port) => addressesOf(port) ?? []))]
    .filter((address) =>
      !isLoopback(address) && !address.includes(":") &&
      !reportedAddresses(view, "Subnets").some(({ text }) => inRange(address, text))
    )
    .map((address) =>
      `service ${spec.Name}: no node has the address ${address}, so nothing answers there: use an address of a node`
    );
}
