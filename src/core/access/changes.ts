import { contains, parseCidr, PRIVATE_RANGES } from "../../base/cidr.ts";
import { FleetError } from "../../base/errors.ts";
import { findVersion } from "../control/lookup.ts";
import type { ControlArgs, ControlMethod } from "../control/methods.ts";
import { fileIds } from "../../model/files/file_versions.ts";
import type { View } from "../../model/view.ts";
import { deployersReachHosts } from "./host_access.ts";
import { checkName, checkNotKept, checkReaders } from "./own_files.ts";
import { keptSubnetObstacle } from "../allocator/kept_subnets.ts";
import {
  checkEdit,
  checkFallback,
  checkRollback,
  mayMountHosts,
  withMarkedVolumes,
} from "./service_change.ts";
import { isUpkeep } from "./upkeep.ts";
import { checkNotRepos, stackOf } from "./uses.ts";
import { coversStack, type Person, PROOF_PREFIX } from "../../model/access/person.ts";
import { accessFeatures } from "./feature.ts";
import { inRange, parseRange } from "../../base/address_range.ts";
import { OWN_SUBNETS_6 } from "../allocator/ipv6_subnets.ts";
import { withoutLength } from "../../model/networks/network.ts";

type Labels = Readonly<Record<string, string>> | undefined;
type Check<M extends ControlMethod> = (view: View, person: Person, args: ControlArgs<M>) => void;
const MIN_LENGTH_6 = 48;

/**
 * The permission check for each change that a non-administrator can request. Changes that are not
 * listed here are refused.
 */
const CHECKS: { readonly [M in ControlMethod]?: Check<M> } = {
  "service.create": (view, person, { spec }) => {
    isDeployers(person, spec, "service");
    checkName(person, spec, "service", view);
    checkEdit(view, person, spec);
  },
  "service.update": checkUpdate,
  "service.remove": (view, person, { id }) =>
    isDeployers(person, view.get("service", id)?.Spec, "service"),
  "network.create": (view, person, { spec }) => {
    isDeployers(person, spec, "network");
    checkName(person, spec, "network", view);
    if (spec.Ingress) throw refusal(person, "replace the routing mesh's network");
    for (const { Subnet = "" } of spec.IPAMOptions?.Config ?? []) checkSubnet(view, person, Subnet);
    const obstacle = keptSubnetObstacle(view, spec, "all nodes");
    if (obstacle) throw refusal(person, `let a network keep this subnet, because ${obstacle}`);
    const driver = spec.Driver?.Name || "overlay";
    if (driver !== "overlay" && !deployersReachHosts(view, person)) {
      throw refusal(
        person,
        `create a ${driver} network, which reaches the hosts: use the driver overlay`,
      );
    }
  },
  "network.remove": (view, person, { id }) =>
    isDeployers(person, view.get("network", id)?.Spec, "network"),
  "secret.create": (view, person, { spec }) => {
    isDeployers(person, spec, "secret");
    checkNotRepos(person, spec.Name ?? "");
    checkName(person, spec, "secret", view);
  },
  "secret.update": (view, person, args) => checkFile(view, person, "secret", args),
  "secret.remove": (view, person, args) => checkFile(view, person, "secret", args),
  "secret.rotate": (view, person, { id, labels }) =>
    checkRotation(view, person, "secret", id, labels),
  "config.create": (view, person, { spec }) => {
    isDeployers(person, spec, "config");
    checkName(person, spec, "config", view);
    checkNotKept(person, spec.Labels);
  },
  "config.update": (view, person, args) => checkFile(view, person, "config", args),
  "config.remove": (view, person, args) => checkFile(view, person, "config", args),
  "config.rotate": (view, person, { id, labels }) =>
    checkRotation(view, person, "config", id, labels),
};

/**
 * Checks a change against the rights of the person who requests it. The rights must cover the
 * object both before and after the change. `args` are the parsed arguments that the managers get.
 * @throws FleetError forbidden
 */
export function checkChange<M extends ControlMethod>(
  view: View,
  person: Person,
  method: M,
  args: ControlArgs<M>,
): void {
  if (person.role === "administrator") return;
  if (accessFeatures(view).some((one) => one.ownMethods?.includes(method))) {
    return checkSelf(view, person, args as { id: string });
  }
  const check = CHECKS[method] as Check<M> | undefined;
  if (!check) throw refusal(person, `ask for ${method}`);
  check(view, person, args);
}

/**
 * Checks a change, and returns the arguments for the leader. They tell nodes what is left to check.
 * @throws FleetError forbidden
 */
export function authorised<M extends ControlMethod>(
  view: View,
  person: Person,
  method: M,
  args: ControlArgs<M>,
): ControlArgs<M> {
  checkChange(view, person, method, args);
  if (method !== "service.create" && method !== "service.update") return args;
  const { id = "", spec, rollback } = args as
    & Partial<ControlArgs<"service.update">>
    & ControlArgs<"service.create">;
  const now = view.get("service", id);
  // A program of this person must not get the host's paths from an administrator's deployment.
  // A deployer may have written the spec that a rollback brings back.
  const isOwnProgram = rollback ? person.role === "deployer" : now && !isUpkeep(now.Spec, spec);
  const onCopies = now?.Originals && !mayMountHosts(view, person) && isOwnProgram;
  const marked = withMarkedVolumes(view, person, spec, now?.Spec);
  return { ...args, spec: marked, ...(onCopies && { onCopies }) };
}

export function refusal({ name, role }: Person, what: string): FleetError {
  return new FleetError("forbidden", `${name} is a ${role} and may not ${what}`);
}

/** Checks that the person's rights cover this stack. @throws FleetError forbidden */
export function checkStack(person: Person, stack: string, what = `the stack ${stack}`): void {
  if (person.role === "administrator" || coversStack(person, stack)) return;
  if (stack.startsWith(PROOF_PREFIX)) throw refusal(person, "change the clone of a proof");
  throw new FleetError(
    "forbidden",
    `${person.name} may only change the stacks ${person.stacks?.join(", ")}, and not ${what}`,
  );
}

/**
 * Checks that the person is a deployer and may change the object's stack. `spec` is undefined if
 * the object does not exist. The stack check is then skipped, so that the managers can answer "not
 * found".
 */
function isDeployers(
  person: Person,
  spec: { readonly Name?: string; readonly Labels?: Labels } | undefined,
  kind: string,
): void {
  if (person.role !== "deployer") throw refusal(person, `create or remove a ${kind}`);
  if (spec) checkLabels(person, spec, kind);
}

function checkLabels(
  person: Person,
  { Name = "", Labels }: { readonly Name?: string; readonly Labels?: Labels },
  kind: string,
): void {
  const stack = stackOf(Labels);
  const place = stack === "" ? "which is in no stack" : `which is in the stack ${stack}`;
  checkStack(person, stack, `the ${kind} ${Name}, ${place}`);
}

/** Hosts route a network's subnet to its tasks, which could then pose as a public name server. */
function checkSubnet(view: View, person: Person, subnet: string): void {
  if (
    subnet.includes(":") && !/^f[cd][\da-f]{2}:/i.test(subnet) && !deployersReachHosts(view, person)
  ) {
    throw refusal(
      person,
      `give a network the public addresses ${subnet}: choose a subnet inside fd00::/8`,
    );
  }
  if (subnet.includes(":") && takesOthersRoom(subnet)) {
    throw refusal(
      person,
      `give a network ${subnet}, which leaves other networks no room: choose a /${MIN_LENGTH_6} or a smaller subnet outside ${OWN_SUBNETS_6}`,
    );
  }
  const range = parseCidr(subnet);
  if (!range || deployersReachHosts(view, person)) return;
  if (PRIVATE_RANGES.some((text) => contains(parseCidr(text)!, range))) return;
  const advice = `choose a subnet inside one of ${PRIVATE_RANGES.join(", ")}`;
  throw refusal(person, `give a network the public addresses ${subnet}: ${advice}`);
}

const takesOthersRoom = (subnet: string): boolean =>
  (parseRange(subnet)?.length ?? Infinity) < MIN_LENGTH_6 ||
  inRange(withoutLength(subnet), OWN_SUBNETS_6);

function checkUpdate(view: View, person: Person, args: ControlArgs<"service.update">): void {
  const service = view.get("service", args.id);
  if (!service) return;
  checkLabels(person, service.Spec, "service");
  // The leader must apply the change to the very version that is checked here.
  findVersion(view, "service", args.id, args.version);
  if (args.rollback === "previous") {
    checkLabels(person, service.PreviousSpec ?? service.Spec, "service");
    return checkRollback(view, person, service);
  }
  if (!isUpkeep(service.Spec, args.spec)) {
    if (person.role !== "deployer") {
      throw new FleetError(
        "forbidden",
        `${person.name} is a ${person.role} and may only restart, scale and roll back ${args.spec.Name}`,
      );
    }
    checkLabels(person, args.spec, "service");
    checkEdit(view, person, args.spec, service);
  }
  checkFallback(view, person, service, args.spec);
}

function checkFile(
  view: View,
  person: Person,
  kind: "secret" | "config",
  { id, spec }: { readonly id: string; readonly spec?: { readonly Labels?: Labels } },
): void {
  const before = view.get(kind, id)?.Spec;
  if (kind === "secret") checkNotRepos(person, before?.Name ?? "");
  isDeployers(person, before, kind);
  if (!before || !spec) return;
  isDeployers(person, { Name: before.Name ?? "", Labels: spec.Labels }, kind);
  checkNotKept(person, before.Labels, spec.Labels);
}

function checkRotation(
  view: View,
  person: Person,
  kind: "secret" | "config",
  id: string,
  labels: Labels,
): void {
  const Labels = labels ?? view.get(kind, id)?.Spec.Labels;
  checkFile(view, person, kind, { id, spec: { Labels } });
  checkReaders(view, person, kind, id);
  // A new version updates the services that use the old one.
  for (const service of view.all("service")) {
    if (!fileIds(service.Spec.TaskTemplate?.ContainerSpec, kind).includes(id)) continue;
    checkFallback(view, person, service, service.Spec);
  }
}

function checkSelf(_view: View, person: Person, { id }: { readonly id: string }): void {
  if (id !== person.id) throw refusal(person, "change the accounts of others");
}
