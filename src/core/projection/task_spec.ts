import type { ContainerSpec, Mount } from "../../model/containers/container_spec.ts";
import { shownRestart } from "../../model/services/defaults.ts";
import type { TaskSpec } from "../../model/services/service_spec.ts";

type Json = Record<string, unknown>;

/**
 * Fields that Docker's API returns whenever they were set, even if they are empty or zero. They are
 * pointers in Docker's Go structs, so Docker omits them only when they are unset.
 */
const GIVEN: ReadonlySet<string> = new Set([
  "Privileges",
  "Init",
  "StopGracePeriod",
  "Healthcheck",
  "DNSConfig",
]);

/**
 * Cache of task templates converted to Docker's format, keyed by the stored template. Thousands of
 * tasks share one template, and stored templates never change.
 */
const shown = new WeakMap<TaskSpec, Json>();

/**
 * A task template as Docker's API shows it: without pull credentials, and with the fields that
 * Docker always includes.
 */
export function taskSpecJson(spec: TaskSpec | undefined): Json {
  if (!spec) return { ForceUpdate: 0, Runtime: "container" };
  const known = shown.get(spec);
  if (known) return known;
  const { ContainerSpec: container, Placement, RestartPolicy, ...rest } = spec;
  const json = {
    ...(container ? { ContainerSpec: containerSpecJson(container) } : {}),
    ...rest,
    ...(Placement ? { Placement: withoutEmpty(Placement) } : {}),
    ...(RestartPolicy ? { RestartPolicy: shownRestart(RestartPolicy) } : {}),
    ForceUpdate: rest.ForceUpdate ?? 0,
    Runtime: rest.Runtime || "container",
  };
  shown.set(spec, json);
  return json;
}

function containerSpecJson(
  { PullOptions: _, Privileges, Mounts, Ulimits, ...rest }: ContainerSpec,
): Json {
  return {
    ...withoutEmpty(rest, GIVEN),
    ...(Privileges
      ? { Privileges: { CredentialSpec: null, SELinuxContext: null, ...Privileges } }
      : {}),
    ...(Ulimits?.length
      ? { Ulimits: Ulimits.map((limit) => ({ Hard: 0, Soft: 0, ...limit })) }
      : {}),
    ...(Mounts?.length ? { Mounts: Mounts.map(mountJson) } : {}),
    Isolation: rest.Isolation || "default",
  };
}

/** Mount options that are shown whenever they were set, even when empty. */
const MOUNT_OPTIONS: ReadonlySet<string> = new Set([
  "VolumeOptions",
  "TmpfsOptions",
]);

function mountJson(mount: Mount): Json {
  return withoutEmpty({ ...mount, Type: mount.Type || "bind" }, MOUNT_OPTIONS);
}

/** Removes the fields that Go's encoder omits: empty strings, lists and maps, zeros and false. */
export function withoutEmpty(object: object, kept: ReadonlySet<string> = new Set()): Json {
  return Object.fromEntries(
    Object.entries(object).filter(([name, value]) => kept.has(name) || !isEmpty(value)),
  );
}

function isEmpty(value: unknown): boolean {
  if (Array.isArray(value)) return value.length === 0;
  if (typeof value !== "object" || value === null) return !value;
  return Object.keys(value).length === 0;
}
