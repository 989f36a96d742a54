import { FleetError } from "../../base/errors.ts";
import { globMatcher } from "../../base/glob.ts";
import { deployersReachHosts, hostAccessOf } from "./host_access.ts";
import { STACK_LABEL } from "../stack/naming.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { View } from "../../model/view.ts";
import { ownLabel } from "../../model/labels/own_labels.ts";
import { isOfOtherProject, plainVolumes } from "../../model/data/plain_volumes.ts";
import { longerStack } from "./other_stacks.ts";
import { coversStack, type Person } from "../../model/access/person.ts";
import { isRepoSecret } from "../../model/stacks/repo_names.ts";
import { perObject } from "../../base/per_object.ts";
import type { Mount } from "../../model/containers/container_spec.ts";
import { keptByReplicas } from "../../model/data/replica_volumes.ts";

type Labels = Readonly<Record<string, string>> | undefined;

/**
 * A label that shares a secret, config or network with other stacks. Its value is a comma-separated
 * list of patterns for the names of the stacks that may use the object.
 */
export const SHARED_LABEL = "fleet.stacks";

/** The stack that an object belongs to; "" outside stacks. */
export const stackOf = (labels: Labels): string => labels?.[STACK_LABEL] ?? "";

/**
 * Checks that a service only uses objects and volumes that the person or the service's stack is
 * allowed to use. Objects and volumes that the service already uses are not checked.
 * @throws FleetError forbidden
 */
export function checkUses(
  view: View,
  person: Person,
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
): void {
  const stack = stackOf(spec.Labels);
  const had = new Set(before ? usesOf(view, before).map(({ id }) => id) : []);
  for (const { kind, id, name, labels } of usesOf(view, spec)) {
    if (had.has(id)) continue;
    if (kind === "secret") checkNotRepos(person, name);
    const isOwn = coversStack(person, stackOf(labels));
    const isFree = kind === "network" && stackOf(labels) === "";
    if (isOwn || isFree || isShared(labels, stack)) continue;
    throw new FleetError(
      "forbidden",
      `the ${kind} ${name} does not belong to the stacks of ${person.name}: an administrator shares it by the label ${SHARED_LABEL}=${stack}`,
    );
  }
  const volumes = new Set(addedVolumes(spec, before));
  const accessOf = perObject((other: ServiceSpec) => hostAccessOf(view, other));
  for (const name of volumes) {
    checkVolumeReaders(view, person, name, accessOf);
    if (!isFreeVolume(view, person, stack, name)) {
      throw new FleetError(
        "forbidden",
        `the volume ${name} does not belong to the stack ${stack}: only administrators may use it there`,
      );
    }
    const owner = longerStack(view, person, { stack, name });
    if (!owner || hasUsed(view, stack, name)) continue;
    throw new FleetError(
      "forbidden",
      `the name ${name} belongs to the stack ${owner}: choose another name for the volume`,
    );
  }
}

/**
 * Refuses a volume that a service with host access uses, has used or can roll back to.
 * The person could write a file to the volume, and that service could then run the file as root on
 * the host. The check is skipped if the cluster's policy gives all deployers host access anyway.
 * @throws FleetError forbidden
 */
function checkVolumeReaders(
  view: View,
  person: Person,
  name: string,
  accessOf: (spec: ServiceSpec) => string | undefined,
): void {
  if (deployersReachHosts(view, person)) return;
  const users = new Set(
    (view.get("volume", name)?.Places ?? []).flatMap(({ Users = [] }) => Users)
      .map(({ Slot }) => Slot.slice(0, Slot.lastIndexOf("."))),
  );
  const specs = [...view.all("service")].flatMap(({ Spec, PreviousSpec }) =>
    PreviousSpec ? [Spec, PreviousSpec] : Spec
  );
  for (const Spec of specs) {
    if (!hasVolume(Spec, name) && !users.has(Spec.Name ?? "")) continue;
    const access = accessOf(Spec);
    if (access === undefined) continue;
    throw new FleetError(
      "forbidden",
      `${Spec.Name} uses the volume ${name} and has ${access}, which amounts to root: ` +
        `only administrators may use it elsewhere, and not ${person.name}`,
    );
  }
}

/**
 * Refuses to let anyone but an administrator use a Git repository's secret. Such a secret belongs
 * to no stack and cannot be shared with a stack.
 * @throws FleetError forbidden
 */
export function checkNotRepos(person: Person, secret: string): void {
  if (person.role === "administrator" || !isRepoSecret(secret)) return;
  throw new FleetError(
    "forbidden",
    `the secret ${secret} belongs to a Git repository: only administrators may use or change it, and not ${person.name}`,
  );
}

/** The patterns of the stacks with which an object is shared. */
export const sharedPatterns = (labels: Labels): string[] =>
  (ownLabel(labels, SHARED_LABEL) ?? "").split(",").map((one) => one.trim()).filter(Boolean);

export function isShared(labels: Labels, stack: string): boolean {
  return stack !== "" && sharedPatterns(labels).some((one) => globMatcher(one)(stack));
}

interface Use {
  readonly kind: "secret" | "config" | "network";
  readonly id: string;
  readonly name: string;
  readonly labels: Labels;
}

/**
 * Returns the secrets, configs and networks that a service refers to. References to objects that do
 * not exist are left out, because the managers reject such references later anyway.
 */
function usesOf(view: View, { TaskTemplate = {}, Networks = [] }: ServiceSpec): Use[] {
  const { Secrets = [], Configs = [] } = TaskTemplate.ContainerSpec ?? {};
  const targets = [...TaskTemplate.Networks ?? [], ...Networks].map(({ Target = "" }) => Target);
  const found = [
    ...Secrets.map(({ SecretID = "" }) => ["secret", view.get("secret", SecretID)] as const),
    ...Configs.map(({ ConfigID = "" }) => ["config", view.get("config", ConfigID)] as const),
    ...targets.map((target) =>
      ["network", view.get("network", target) ?? view.byName("network", target)] as const
    ),
  ];
  return found.flatMap(([kind, object]) =>
    object
      ? [{ kind, id: object.ID, name: object.Spec.Name ?? object.ID, labels: object.Spec.Labels }]
      : []
  );
}

/** A stack keeps its data, also if a stack with a longer name comes later. */
const hasUsed = (view: View, stack: string, volume: string): boolean =>
  (view.get("volume", volume)?.Places ?? []).flatMap(({ Users = [] }) => Users)
    .some(({ Stack = stack }) => Stack === stack);

/**
 * Whether a person may use a volume. Its name must be in the stack's namespace, and each service that
 * mounts it or has used it must be recorded as one of the person's stacks.
 */
function isFreeVolume(view: View, person: Person, stack: string, name: string): boolean {
  if (!name.startsWith(`${stack}_`) || /[{,]/.test(name)) return false;
  const own = new Set<string>();
  for (const { Spec } of view.all("service")) {
    if (!hasVolume(Spec, name)) continue;
    if (!coversStack(person, stackOf(Spec.Labels))) return false;
    own.add(Spec.Name ?? "");
  }
  const places = view.get("volume", name)?.Places ?? [];
  if (places.some((place) => isOfOtherProject(place, stack))) return false;
  return places.flatMap(({ Users = [] }) => Users).every(({ Slot, Stack }) => {
    const service = Slot.slice(0, Slot.lastIndexOf("."));
    return own.has(service) || (Stack !== undefined && coversStack(person, Stack));
  });
}

/** The mounts of volumes, also those that only one of the replicas gets. */
const mountsOf = (spec: ServiceSpec | undefined): Mount[] =>
  (spec?.TaskTemplate?.ContainerSpec?.Mounts ?? [])
    .filter(({ Type, Source }) => Type === "volume" && Source)
    .flatMap((mount) => [
      mount,
      ...Object.values(keptByReplicas(mount)).map((Source) => ({ ...mount, Source })),
    ]);

const volumesOf = (spec: ServiceSpec): string[] => mountsOf(spec).map(({ Source = "" }) => Source);

const volumeSet = perObject((spec: ServiceSpec) => new Set(volumesOf(spec)));

export const hasVolume = (spec: ServiceSpec, name: string): boolean => volumeSet(spec).has(name);

/** The volumes in which `spec` reaches more than `before` does. */
function addedVolumes(spec: ServiceSpec, before: ServiceSpec | undefined): string[] {
  const had = Map.groupBy(mountsOf(before), ({ Source }) => Source);
  return mountsOf(spec).filter((mount) =>
    !had.get(mount.Source)?.some((old) => includes(old, mount)) || isRedirected(mount, spec, before)
  ).map(({ Source = "" }) => Source);
}

function includes(old: Mount, { ReadOnly = false, VolumeOptions }: Mount): boolean {
  const part = old.VolumeOptions?.Subpath;
  const hasDriver = ({ DriverConfig }: Mount["VolumeOptions"] = {}) =>
    (DriverConfig?.Name || "local") !== "local" ||
    Object.keys(DriverConfig?.Options ?? {}).length > 0;
  return (!old.ReadOnly || ReadOnly) && (!part || part === VolumeOptions?.Subpath) &&
    hasDriver(old.VolumeOptions) === hasDriver(VolumeOptions);
}

/** Whether a template in the volume's name reads a label that has changed. */
function isRedirected({ Source = "" }: Mount, spec: ServiceSpec, before?: ServiceSpec): boolean {
  return Source.includes("{{") &&
    Object.keys({ ...spec.Labels, ...before?.Labels })
      .some((key) => Source.includes(key) && spec.Labels?.[key] !== before?.Labels?.[key]);
}

/** The volumes that nodes must find plain after a person without host access has made a change. */
export function volumesToMark(spec: ServiceSpec, before: ServiceSpec | undefined): string[] {
  const marked = new Set(plainVolumes(before?.Labels));
  return [...volumesOf(spec).filter((name) => marked.has(name)), ...addedVolumes(spec, before)];
}
