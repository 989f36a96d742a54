import { FleetError } from "../../base/errors.ts";
import type { ControlArgs, ControlMethod } from "../../core/control/methods.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import { isSameSpec } from "../../model/significant_spec.ts";
import { STOPPED } from "../../model/stopped.ts";
import { coversStack } from "../../model/user.ts";
import type { Person } from "../../model/user.ts";
import { clusterOf } from "../../model/view.ts";
import type { View } from "../../model/view.ts";
import { serviceSpecJson } from "../projection/service.ts";
import { checkDomains, checkTakeOver } from "./domains.ts";
import { hostAccessOf } from "./host_access.ts";
import { checkAuthor, checkName, checkNotKept, checkReaders } from "./own_files.ts";
import { checkNotRepos, checkUses, stackOf } from "./uses.ts";

type Labels = Readonly<Record<string, string>> | undefined;
type Check<M extends ControlMethod> = (view: View, person: Person, args: ControlArgs<M>) => void;

/**
 * The permission check for each change that a non-administrator can request. Changes that are not
 * listed here are refused.
 */
const CHECKS: { readonly [M in ControlMethod]?: Check<M> } = {
  "service.create": (view, person, { spec }) => checkSpec(view, person, spec),
  "service.update": checkUpdate,
  "service.remove": (view, person, { id }) =>
    isDeployers(person, view.get("service", id)?.Spec, "service"),
  "network.create": (_view, person, { spec }) => {
    isDeployers(person, spec, "network");
    checkName(person, spec, "network");
    if (spec.Ingress) throw refusal(person, "replace the routing mesh's network");
  },
  "network.remove": (view, person, { id }) =>
    isDeployers(person, view.get("network", id)?.Spec, "network"),
  "secret.create": (_view, person, { spec }) => {
    isDeployers(person, spec, "secret");
    checkNotRepos(person, spec.Name ?? "");
    checkName(person, spec, "secret");
  },
  "secret.update": (view, person, args) => checkFile(view, person, "secret", args),
  "secret.remove": (view, person, args) => checkFile(view, person, "secret", args),
  "secret.rotate": (view, person, { id, labels }) =>
    checkRotation(view, person, "secret", id, labels),
  "config.create": (_view, person, { spec }) => {
    isDeployers(person, spec, "config");
    checkName(person, spec, "config");
    checkAuthor(person, spec);
  },
  "config.update": (view, person, args) => checkFile(view, person, "config", args),
  "config.remove": (view, person, args) => checkFile(view, person, "config", args),
  "config.rotate": (view, person, { id, labels }) =>
    checkRotation(view, person, "config", id, labels),
  "user.set-password": checkSelf,
  "user.create-token": checkSelf,
  "user.remove-token": checkSelf,
  "user.end-sessions": checkSelf,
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
  const check = CHECKS[method] as Check<M> | undefined;
  if (!check) throw refusal(person, `ask for ${method}`);
  check(view, person, args);
}

export function refusal({ name, role }: Person, what: string): FleetError {
  return new FleetError("forbidden", `${name} is a ${role} and may not ${what}`);
}

/** Checks that the person's rights cover this stack. @throws FleetError forbidden */
export function checkStack(person: Person, stack: string, what = `the stack ${stack}`): void {
  if (person.role === "administrator" || coversStack(person, stack)) return;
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

function checkUpdate(view: View, person: Person, args: ControlArgs<"service.update">): void {
  const service = view.get("service", args.id);
  if (!service) return;
  checkLabels(person, service.Spec, "service");
  if (args.rollback === "previous") {
    // A rollback may move the service to another stack, so check the spec that it restores.
    const previous = service.PreviousSpec ?? service.Spec;
    checkLabels(person, previous, "service");
    checkDomains(view, person, previous, service.Spec);
    checkTakeOver(view, person, previous, service.Spec);
    return;
  }
  if (isUpkeep(service.Spec, args.spec)) return;
  if (person.role !== "deployer") {
    throw new FleetError(
      "forbidden",
      `${person.name} is a ${person.role} and may only restart, scale and roll back ${args.spec.Name}`,
    );
  }
  checkSpec(view, person, args.spec, service.Spec);
}

function checkSpec(view: View, person: Person, spec: ServiceSpec, before?: ServiceSpec): void {
  isDeployers(person, spec, "service");
  if (clusterOf(view)?.Policy?.HostAccess !== "deployers") {
    const access = hostAccessOf(view, spec);
    if (access !== undefined) {
      throw new FleetError(
        "forbidden",
        `${
          spec.Name ?? "the service"
        } has ${access}, which amounts to root: only administrators may ` +
          `deploy it, unless they run fleet policy set --host-access deployers`,
      );
    }
  }
  checkUses(view, person, spec, before);
  checkDomains(view, person, spec, before);
  checkTakeOver(view, person, spec, before);
}

/** Whether an update only restarts or scales a service. */
function isUpkeep(before: ServiceSpec, after: ServiceSpec): boolean {
  return isSameSpec(withoutUpkeep(before), withoutUpkeep(after));
}

/**
 * Returns a service's spec without the fields that change when the service is restarted or scaled.
 * Also fills in default values, so that a stored spec compares equal to one that a client has read
 * (with defaults) and sent back.
 */
function withoutUpkeep(given: ServiceSpec): ServiceSpec {
  const { Backoff: _, Mode, ...spec } = serviceSpecJson(given) as ServiceSpec;
  const { [STOPPED]: __, ...Labels } = spec.Labels ?? {};
  const { ForceUpdate: ___, Placement, ...task } = spec.TaskTemplate ?? {};
  const { Platforms: ____, ...placement } = Placement ?? {};
  return {
    ...spec,
    Labels,
    TaskTemplate: { ...task, Placement: placement },
    ...(Mode?.Replicated ? {} : Mode ? { Mode } : {}),
  };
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
}

function checkSelf(_view: View, person: Person, { id }: { readonly id: string }): void {
  if (id !== person.id) throw refusal(person, "change the accounts of others");
}
