/** Keeps a person with some stacks from taking names by which others reach each other. */
import { FleetError } from "../../base/errors.ts";
import { CONTAINER_NAME_LABEL } from "../../model/compose_labels.ts";
import type { Network } from "../../model/network.ts";
import { coversStack } from "../../model/person.ts";
import type { Person } from "../../model/person.ts";
import { servicesOnNetwork } from "../../model/relations.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import { isShortName, stacksInName } from "../../model/stack_names.ts";
import type { View } from "../../model/view.ts";
import { stackOf } from "./uses.ts";

/** These placeholders give each task a name of its own, and no dot. */
const OWN_PARTS = /\{\{ *\.(Task\.(Slot|ID)|Service\.(Name|ID)|Node\.ID) *\}\}/g;

/** Checks the names that `spec` has and `before` lacks. @throws FleetError forbidden */
export function checkSharedNames(
  view: View,
  person: Person,
  spec: ServiceSpec,
  before: ServiceSpec = {},
): void {
  if (person.stacks === undefined || person.stacks.includes("*")) return;
  const isOthers = ({ Labels }: ServiceSpec) => !coversStack(person, stackOf(Labels));
  const others = [...view.all("service")].map(({ Spec }) => Spec).filter(isOthers);
  const ownerOf = owners(others, stackOf(spec.Labels));
  const refuse = (name: string, why: string): never => {
    throw new FleetError(
      "forbidden",
      `${spec.Name} may not have the name ${name}, which ${why}: choose another one, or ask an administrator`,
    );
  };
  const container = containerName(spec);
  if (container && container !== containerName(before)) {
    const owner = ownerOf(container) ??
      others.find((one) => containerName(one) === container)?.Name;
    if (owner) refuse(container, `belongs to ${owner}`);
  }
  const createdAt = (name = "") => view.byName("service", name)?.CreatedAt;
  const since = createdAt(before.Name);
  const isYounger = (other: string) => since !== undefined && since <= createdAt(other)!;
  const had = namesOn(view, before);
  for (const [network, names] of namesOn(view, spec)) {
    const added = [...names].filter((name) => !had.get(network)?.has(name));
    const members = [...servicesOnNetwork(view, network.ID)].map(({ Spec }) => Spec).filter(
      isOthers,
    );
    const isOwn = members.length === 0 && coversStack(person, stackOf(network.Spec.Labels));
    if (added.length === 0 || isOwn) continue;
    const taken = namesSeenBy(view, network, members, isOthers);
    for (const name of added) {
      const isShort = isShortName(name, spec.Name ?? "", stackOf(spec.Labels));
      // Of two short names, the older service's counts, so only a younger one may join.
      const user = taken.get(name)
        ?.find((one) => !isShort || !one.isShort || isYounger(one.service))?.service;
      // A short name yields to the stack whose name it bears, but not to a service outside stacks.
      const owner = user ?? (isShort ? others.find(hasName(name))?.Name : ownerOf(name));
      if (owner) refuse(name, `belongs to ${owner}`);
      if (/[.{]/.test(name.replace(OWN_PARTS, ""))) {
        refuse(
          name,
          `could stand for an outside address on the shared network ${network.Spec.Name}`,
        );
      }
    }
  }
}

const hasName = (name: string) => ({ Name = "" }: ServiceSpec) => Name.toLowerCase() === name;

const containerName = ({ TaskTemplate }: ServiceSpec): string | undefined =>
  TaskTemplate?.ContainerSpec?.Labels?.[CONTAINER_NAME_LABEL]?.toLowerCase();

/** Finds the service or stack among `others` whose name a name is or bears. The longer name wins. */
function owners(others: readonly ServiceSpec[], own: string): (name: string) => string | undefined {
  const stacks = new Set(others.map(({ Labels }) => stackOf(Labels).toLowerCase()));
  const services = new Map(others.map(({ Name = "" }) => [Name.toLowerCase(), Name]));
  return (name) => {
    const stack = stacksInName(name).find((one) => stacks.has(one) || one === own.toLowerCase());
    return services.get(name) ?? (stack && stacks.has(stack) ? `the stack ${stack}` : undefined);
  };
}

/** The aliases and the host name of a service, on each of its networks. */
function namesOn(
  view: View,
  { TaskTemplate = {}, Networks = [] }: ServiceSpec,
): Map<Network, Set<string>> {
  const found = new Map<Network, Set<string>>();
  for (const { Target = "", Aliases = [] } of [...TaskTemplate.Networks ?? [], ...Networks]) {
    const network = view.get("network", Target) ?? view.byName("network", Target);
    if (!network) continue;
    const { Hostname } = TaskTemplate.ContainerSpec ?? {};
    const names = [...Aliases, ...Hostname ? [Hostname] : []]
      .map((name) => name.includes("{{") ? name : name.toLowerCase());
    found.set(network, new Set([...found.get(network) ?? [], ...names]));
  }
  return found;
}

/**
 * The others' names on `network`, and on each further network where one of its members, such as a
 * proxy, reaches another stack. A stack's private names need no protection: its own stack wins.
 */
function namesSeenBy(
  view: View,
  network: Network,
  members: readonly ServiceSpec[],
  isOthers: (spec: ServiceSpec) => boolean,
): Map<string, { readonly service: string; readonly isShort: boolean }[]> {
  const networks = new Set([network, ...members.flatMap((one) => [...namesOn(view, one).keys()])]);
  const uses = [...networks].flatMap((each) => {
    const specs = [...servicesOnNetwork(view, each.ID)].map(({ Spec }) => Spec).filter(isOthers);
    const stacks = new Set(specs.map(({ Labels }) => stackOf(Labels)));
    if (each !== network && stacks.size === 1 && !stacks.has("")) return [];
    return specs.flatMap((spec) =>
      [...namesOn(view, spec).get(each) ?? []].map((name) => {
        const { Name: service = "", Labels } = spec;
        return { name, service, isShort: isShortName(name, service, stackOf(Labels)) };
      })
    );
  });
  return Map.groupBy(uses, ({ name }) => name);
}
