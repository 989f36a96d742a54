/** Keeps a person with some stacks from taking names by which others reach each other. */
import { FleetError } from "../../base/errors.ts";
import type { Network } from "../../model/networks/network.ts";
import { coversStack, type Person } from "../../model/access/person.ts";
import { sharedPorts } from "../../model/ports/port_clashes.ts";
import { servicesOnNetwork } from "../../model/relations.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { addedHostPorts } from "../../model/access/rollback_conflicts.ts";
import {
  aliasUser,
  containerName,
  hostnameOf,
  namesOn,
  namesSeenBy,
  plainNames,
} from "../../model/access/shared_names.ts";
import { isShortName, stacksInName } from "../../model/access/stack_names.ts";
import type { View } from "../../model/view.ts";
import { stackOf } from "./uses.ts";
import { replicaStem, stemOf } from "../../model/containers/replica_names.ts";
import { absentServices, otherStacks } from "./other_stacks.ts";

/** These placeholders make a name that nobody else can want, and add no dot. */
const UNIQUE_PARTS = /\{\{ *\.(Task|Service|Node)\.ID *\}\}/g;
const SLOT = /\{\{ *\.Task\.Slot *\}\}/g;
const SERVICE_NAME = /\{\{ *\.Service\.Name *\}\}/g;
const NODE_NAME = /^\{\{ *\.Node\.Hostname *\}\}(?=-|$)/;
const RENAME = "rename the service";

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
  const absent = absentServices(view);
  const claimants = [...others, ...absent.filter(isOthers)];
  const ownerOf = owners(claimants, otherStacks(view, person), stackOf(spec.Labels));
  const refuse = (name: string, why: string, wayOut = "choose another one"): never => {
    throw new FleetError(
      "forbidden",
      `${spec.Name} may not have the name ${name}, which ${why}: ${wayOut}, or ask an administrator`,
    );
  };
  const container = containerName(spec);
  if (container && container !== containerName(before)) {
    const owner = ownerOf(container) ??
      others.find((one) => containerName(one) === container)?.Name;
    if (owner) refuse(container, `belongs to ${owner}`);
  }
  // Replicas answer to their names also beside a `container_name`.
  const stem = replicaStem(spec);
  if (stem && stem !== replicaStem(before)) {
    for (const other of claimants) {
      const name = replicaStem(other) === stem ? `${stem}-1` : containerName(other);
      if (name && stemOf(name) === stem) refuse(name, `belongs to ${other.Name}`, RENAME);
    }
    // A service that comes back after `fleet down` keeps its names, whichever stacks are new.
    const isBack = absent.some((old) => old.Name === spec.Name && replicaStem(old) === stem);
    const owner = !isBack && ownerOf(`${stem}-1`);
    if (owner) refuse(`${stem}-1`, `belongs to ${owner}`, RENAME);
  }
  const had = namesOn(view, before);
  const host = hostnameOf(spec);
  for (const [network, names] of namesOn(view, spec)) {
    const added = [...names].filter((name) => !had.get(network)?.has(name));
    const addsHost = host !== undefined && (!had.has(network) || host !== hostnameOf(before));
    const addsReplicas = stem !== undefined && (!had.has(network) || stem !== replicaStem(before));
    const members = [...servicesOnNetwork(view, network.ID)].map(({ Spec }) => Spec).filter(
      isOthers,
    );
    const isOwn = members.length === 0 && coversStack(person, stackOf(network.Spec.Labels));
    if (added.length === 0 && !addsHost && !addsReplicas || isOwn) continue;
    const [taken, plain] = [
      namesSeenBy(view, network, members, isOthers),
      plainNames(view, network),
    ];
    const outside = `could stand for an outside address on the shared network ${network.Spec.Name}`;
    for (const name of added) {
      const isShort = isShortName(name, spec.Name ?? "", stackOf(spec.Labels));
      const user = aliasUser(view, taken.get(name), isShort, before);
      // A short name yields to the stack whose name it bears, but not to a service outside stacks.
      const owner = user ?? plain.get(name) ??
        (isShort ? others.find(hasName(name))?.Name : ownerOf(name));
      if (owner) refuse(name, `belongs to ${owner}`);
      if (name.includes(".")) refuse(name, outside);
    }
    for (const name of addsHost ? hostNames(view, spec, network) : []) {
      const owner = taken.get(name)?.[0]?.service ?? plain.get(name) ?? ownerOf(name);
      if (owner) refuse(name, `belongs to ${owner}`);
    }
    for (const name of addsReplicas ? [...taken.keys(), ...plain.keys()] : []) {
      const owner = stemOf(name) === stem && (taken.get(name)?.[0]?.service ?? plain.get(name));
      if (owner) refuse(name, `belongs to ${owner}`, RENAME);
    }
  }
}

/**
 * A task with another stack's port in host mode would wait, and get the port at that stack's next
 * update. The leader refuses all other clashes. @throws FleetError forbidden
 */
export function checkHostPorts(
  view: View,
  person: Person,
  spec: ServiceSpec,
  before: ServiceSpec = {},
): void {
  const Ports = addedHostPorts(spec, before);
  if (Ports.length === 0) return;
  const others = [...view.all("service")].filter(({ Spec }) =>
    !coversStack(person, stackOf(Spec.Labels))
  );
  const [shared] = sharedPorts({ EndpointSpec: { Ports } }, others);
  if (!shared) return;
  throw new FleetError(
    "forbidden",
    `${spec.Name} may not have the port ${shared.number}, which belongs to ${shared.other.Spec.Name}: choose another one, or ask an administrator`,
  );
}

/**
 * The names that a service's host name stands for. On a node, the engine answers for host names
 * before fleet is asked, so they would win even over a name that the asker's stack takes later.
 * @throws FleetError forbidden unless the host name is the stack's own, or the node's
 */
function hostNames(view: View, spec: ServiceSpec, network: Network): string[] {
  const [given, stack] = [hostnameOf(spec)!, stackOf(spec.Labels).toLowerCase()];
  const text = given.replace(SERVICE_NAME, spec.Name ?? "").replace(SLOT, "1")
    .replace(UNIQUE_PARTS, `-${spec.Name}-`);
  const isOwn = (name: string) => stacksInName(name).includes(stack);
  const names = NODE_NAME.test(text)
    ? [...view.all("node")].map(({ Description }) =>
      text.replace(NODE_NAME, () => Description?.Hostname ?? "").toLowerCase()
    )
    : [text.toLowerCase()];
  const isFree = NODE_NAME.test(text) || given.search(UNIQUE_PARTS) >= 0;
  const odd = names.find((name) => /[.{]/.test(name) || !isFree && !isOwn(name));
  if (odd === undefined) return names;
  const [, first = "", domain] = /^([^.{]+)\.([^{]+)$/.exec(odd) ?? [];
  const wayOut = domain
    ? `write hostname: ${isOwn(first) ? "" : `${stack}-`}${first} and domainname: ${domain}`
    : `let it begin with ${stack}-, or remove it`;
  throw new FleetError(
    "forbidden",
    `${spec.Name} may not have the host name ${given}, because it would answer for that name on the shared network ${network.Spec.Name}: ${wayOut}`,
  );
}

const hasName = (name: string) => ({ Name = "" }: ServiceSpec) => Name.toLowerCase() === name;

/** Finds the service or stack among `others` whose name a name is or bears. The longer name wins. */
function owners(
  others: readonly ServiceSpec[],
  otherStacks: readonly string[],
  own: string,
): (name: string) => string | undefined {
  const stacks = new Set(otherStacks.map((stack) => stack.toLowerCase()));
  const stems = new Map(others.map((spec) => [replicaStem(spec), spec.Name]));
  const services = new Map(others.map(({ Name = "" }) => [Name.toLowerCase(), Name]));
  return (name) => {
    const stack = stacksInName(name).find((one) => stacks.has(one) || one === own.toLowerCase());
    const stem = stemOf(name);
    const service = services.get(name) ?? (stem && stems.get(stem));
    return service ?? (stack && stacks.has(stack) ? `the stack ${stack}` : undefined);
  };
}
