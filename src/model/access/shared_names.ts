/**
 * Finds the DNS names that services use on a network. Stacks that share a network also share its
 * names, so a new alias or host name can divert another stack's traffic. A "short name" is a
 * service's key in its compose file, such as `db` for `shop_db`.
 */
import { CONTAINER_NAME_LABEL } from "../stacks/compose_labels.ts";
import type { Network } from "../networks/network.ts";
import { servicesOnNetwork, tasksOnNetwork } from "../relations.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { isShortName } from "./stack_names.ts";
import type { View } from "../view.ts";

/** A service's use of a name as its alias or host name. */
interface NameUse {
  readonly service: string;
  readonly isShort: boolean;
  /** Only its own stack resolves the name, and there it wins over any alias. */
  readonly isPrivate: boolean;
}

/**
 * The uses of names by foreign services, grouped by name. `members` are specs of services on
 * `network`. The result covers their other networks too, because a member such as a proxy resolves
 * the names of all its networks.
 */
export function namesSeenBy(
  view: View,
  network: Network,
  members: readonly ServiceSpec[],
  isForeign: (spec: ServiceSpec) => boolean,
): Map<string, NameUse[]> {
  const memberNetworks = members.flatMap((member) => [...namesOn(view, member).keys()]);
  const uses = [...new Set([network, ...memberNetworks])].flatMap((visible) => {
    const specs = specsOn(view, visible).filter(isForeign);
    const stacks = new Set(specs.map(({ Labels }) => stackOf(Labels)));
    const isPrivate = visible !== network && stacks.size === 1 && !stacks.has("");
    return specs.flatMap((spec) => usesOn(view, spec, visible, isPrivate));
  });
  return Map.groupBy(uses, ({ name }) => name);
}

function usesOn(
  view: View,
  spec: ServiceSpec,
  network: Network,
  isPrivate: boolean,
): (NameUse & { readonly name: string })[] {
  const names = [...namesOn(view, spec).get(network) ?? []];
  const hostname = hostnameOf(spec);
  if (hostname !== undefined) names.push(hostname);
  const service = spec.Name ?? "";
  const stack = stackOf(spec.Labels);
  return names.map((name) => ({
    name,
    service,
    isPrivate,
    isShort: isShortName(name, service, stack),
  }));
}

/**
 * Returns the name of the service among `uses` that would lose a DNS name if the service with the
 * spec `before` got that name as an alias. Undefined if no service would. `isShort` says whether
 * the alias would be the short name of the service that gets it.
 */
export function aliasUser(
  view: View,
  uses: readonly NameUse[] | undefined,
  isShort: boolean,
  before: ServiceSpec,
): string | undefined {
  const createdAt = (name = "") => view.byName("service", name)?.CreatedAt;
  const since = createdAt(before.Name);
  const isYounger = (other: string) => since !== undefined && since <= createdAt(other)!;
  function wouldLoseName(use: NameUse): boolean {
    if (use.isPrivate) return false;
    // If both services have it as their short name, the name leads to the older service.
    if (isShort && use.isShort) return isYounger(use.service);
    return true;
  }
  return uses?.find(wouldLoseName)?.service;
}

/**
 * Maps the names of the standalone containers on `network` to a description for messages. A service
 * with such a name would hide the container.
 */
export function plainNames(view: View, network: Network): Map<string, string> {
  const descriptions = new Map<string, string>();
  for (const task of tasksOnNetwork(view, network.ID)) {
    if (task.ServiceID !== undefined || !task.Name) continue;
    const aliases = (task.NetworksAttachments ?? []).flatMap(({ Aliases = [] }) => Aliases);
    for (const name of [task.Name, ...aliases]) {
      descriptions.set(name.toLowerCase(), `the container ${task.Name}`);
    }
  }
  return descriptions;
}

/** The aliases of a service, on each of its networks. */
export function namesOn(
  view: View,
  { TaskTemplate = {}, Networks = [] }: ServiceSpec,
): Map<Network, Set<string>> {
  const found = new Map<Network, Set<string>>();
  for (const { Target = "", Aliases = [] } of [...TaskTemplate.Networks ?? [], ...Networks]) {
    const network = view.get("network", Target) ?? view.byName("network", Target);
    if (!network) continue;
    const names = found.get(network) ?? new Set();
    for (const name of Aliases) names.add(name.toLowerCase());
    found.set(network, names);
  }
  return found;
}

/** The host name of the service's containers, in lower case unless it is a template. */
export const hostnameOf = ({ TaskTemplate }: ServiceSpec): string | undefined => {
  const name = TaskTemplate?.ContainerSpec?.Hostname || undefined;
  return name?.includes("{{") ? name : name?.toLowerCase();
};

/** The service's `container_name` from its compose file, in lower case. */
export const containerName = ({ TaskTemplate }: ServiceSpec): string | undefined =>
  TaskTemplate?.ContainerSpec?.Labels?.[CONTAINER_NAME_LABEL]?.toLowerCase();

export const specsOn = (view: View, network: Network): ServiceSpec[] =>
  [...servicesOnNetwork(view, network.ID)].map(({ Spec }) => Spec);

export const stackOf = (labels: ServiceSpec["Labels"]): string =>
  labels?.["com.docker.stack.namespace"] ?? "";
