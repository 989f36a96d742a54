/** Compares a service's spec with the spec that a change results in. */
import { FleetError } from "../../base/errors.ts";
import { uncheckedLabels } from "../../model/access/checked_labels.ts";
import { otherSpelling } from "../../model/labels/own_labels.ts";
import { plainVolumes, withPlainVolumes } from "../../model/data/plain_volumes.ts";
import { isPaused, isRollingOut, type Service } from "../../model/services/service.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { View } from "../../model/view.ts";
import { checkUses, stackOf, volumesToMark } from "./uses.ts";
import { addedHostAccess, deployersReachHosts, hostAccessOf } from "./host_access.ts";
import { isUpkeep } from "./upkeep.ts";
import type { Person } from "../../model/access/person.ts";
import { accessFeatures } from "./feature.ts";
import { checkHostPorts, checkSharedNames } from "./shared_names.ts";
import {
  fileIds,
  type FileKind,
  SUPERSEDED_LABEL,
  withVersions,
} from "../../model/files/file_versions.ts";

/** Its message ends with the command that allows the access, so a caller can add flags. */
export class HostAccessError extends FleetError {}

const reachesHosts = (view: View, person: Person): boolean =>
  person.role === "deployer" && deployersReachHosts(view, person);

/** Without a person, the request comes from the node's own socket. */
export const mayMountHosts = (view: View, person: Person | undefined): boolean =>
  !person || person.role === "administrator" || reachesHosts(view, person);

/** The check that all kinds of change share: `spec` adds nothing that the person may not give. */
function checkResult(view: View, person: Person, spec: ServiceSpec, before?: ServiceSpec): void {
  if (!reachesHosts(view, person)) refuseAccess(person, spec, addedHostAccess(view, spec, before));
  // A maintainer of several stacks may not pass objects between them.
  const stack = stackOf(spec.Labels);
  const giver = person.role === "deployer" || stack === ""
    ? person
    : { ...person, stacks: [stack] };
  checkUses(view, giver, spec, before);
  checkSharedNames(view, person, spec, before);
  for (const { useChecks = [], specChecks = [] } of accessFeatures(view)) {
    for (const check of useChecks) check(view, giver, spec, before);
    for (const check of specChecks) check(view, person, spec, before);
  }
  checkHostPorts(view, person, spec, before);
}

/** The service's spec without the container labels that nodes ignore. They give no access. */
function effectiveSpec(service: Service): ServiceSpec {
  const { Spec } = service;
  const { ContainerSpec = {}, ...task } = Spec.TaskTemplate ?? {};
  const Labels = { ...ContainerSpec.Labels };
  for (const name of uncheckedLabels(Spec, service)) delete Labels[otherSpelling(name)];
  return { ...Spec, TaskTemplate: { ...task, ContainerSpec: { ...ContainerSpec, Labels } } };
}

function refuseAccess(person: Person, spec: ServiceSpec, access: string | undefined): void {
  if (access === undefined) return;
  const name = spec.Name ?? "the service";
  const refusal = `${name} has ${access}, which amounts to root: only administrators may deploy it`;
  if (person.keptFromHosts) throw new FleetError("forbidden", refusal);
  throw new HostAccessError(
    "forbidden",
    `${refusal}, unless they run fleet policy set --host-access deployers`,
  );
}

/**
 * Checks a spec that the person has written. A service with host access stays as it is: even
 * without the access, a new program could leave a script that runs as root after a rollback.
 * @throws FleetError forbidden
 */
export function checkEdit(view: View, person: Person, spec: ServiceSpec, service?: Service): void {
  const before = service && effectiveSpec(service);
  if (before && !reachesHosts(view, person)) {
    refuseAccess(person, before, hostAccessOf(view, before));
  }
  checkResult(view, person, spec, before);
}

/** Checks the spec that a rollback restores. @throws FleetError forbidden */
export function checkRollback(view: View, person: Person, service: Service): void {
  const { Spec, PreviousSpec } = service;
  if (!PreviousSpec) return;
  checkResult(view, person, withoutRotations(view, PreviousSpec, Spec), effectiveSpec(service));
  if (reachesHosts(view, person)) return;
  // A rollback restores the labels too, so it cannot mark a volume.
  const marked = plainVolumes(PreviousSpec.Labels);
  const volume = volumesToMark(PreviousSpec, Spec).find((name) => !marked.includes(name));
  if (volume === undefined) return;
  throw new FleetError(
    "forbidden",
    `a rollback gives ${Spec.Name} the volume ${volume} again, which may be a folder of the host: deploy the service with the volume, or ask an administrator`,
  );
}

/**
 * Checks the automatic rollback that can follow an update to `spec`. It usually restores the
 * current spec, which adds nothing. But an unfinished update can keep its older target.
 * @throws FleetError forbidden
 */
export function checkFallback(
  view: View,
  person: Person,
  service: Service,
  spec: ServiceSpec,
): void {
  if (spec.UpdateConfig?.FailureAction !== "rollback") return;
  if (!isPaused(service) && (!isRollingOut(service) || isUpkeep(service.Spec, spec))) return;
  try {
    checkRollback(view, person, service);
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    throw new FleetError(error.kind, `the unfinished update could roll back, and ${error.message}`);
  }
}

/** Returns `spec` with the list of volumes that nodes must find without a driver and options. */
export function withMarkedVolumes(
  view: View,
  person: Person,
  spec: ServiceSpec,
  before?: ServiceSpec,
): ServiceSpec {
  return reachesHosts(view, person) ? spec : withPlainVolumes(spec, volumesToMark(spec, before));
}

/**
 * Returns `previous` with the versions of secrets and configs that `current` uses. A rollback that
 * undoes or repeats a rotation then counts as no gain.
 */
function withoutRotations(
  view: View,
  previous: ServiceSpec,
  current: ServiceSpec,
): ServiceSpec {
  let spec = previous;
  for (const kind of ["secret", "config"] as const) {
    const used = fileIds(current.TaskTemplate?.ContainerSpec, kind);
    const older = new Map(used.map((id) => [nextVersion(view, kind, id), id]));
    for (const id of fileIds(previous.TaskTemplate?.ContainerSpec, kind)) {
      const other = older.get(id) ?? nextVersion(view, kind, id);
      if (other !== undefined && used.includes(other)) spec = withVersions(spec, kind, id, other);
    }
  }
  return spec;
}

/** Deployers can write the label on their own objects, so it counts only within one stack. */
function nextVersion(view: View, kind: FileKind, id: string): string | undefined {
  const labels = view.get(kind, id)?.Spec.Labels;
  const next = view.get(kind, labels?.[SUPERSEDED_LABEL] ?? "");
  return stackOf(next?.Spec.Labels) === stackOf(labels) ? next?.ID : undefined;
}
