/** Random services with data. Few names exist, so that services often meet. */
import type { Mount } from "@/src/model/containers/container_spec.ts";
import type { ServiceSpec, UpdateConfig } from "@/src/model/services/service_spec.ts";
import type { World } from "./world.ts";

const SECOND_NS = 1e9;
export const MEMORY_LIMIT = 100 * 1024 ** 2;
export const SERVICE_NAMES = ["db", "app", "queue", "cache"];
export const IMAGES = ["good:1", "good:2", "good:3", "good:4", "bad:1", "crash:1", "unhealthy:1"];

export function mountOf(name: string, readOnly = false): Mount {
  const Target = `/data/${name.replaceAll("/", "")}`;
  const Type = name.startsWith("/") ? "bind" : "volume";
  return { Type, Source: name, Target, ...(readOnly ? { ReadOnly: true } : {}) };
}

/** Mostly the service's own data, sometimes that of another service. */
export function drawMount(world: World, service: string): Mount {
  if (world.chance(0.04)) return mountOf("/var/run/docker.sock");
  const isOthers = world.chance(world.options.sharing);
  const owner = isOthers ? world.pick(SERVICE_NAMES.slice(0, 2)) : service;
  const name = world.pick([`${owner}_data`, `${owner}_data`, `${owner}_log`, `/srv/${owner}`]);
  return mountOf(name, isOthers && world.chance(0.2));
}

export function withMounts(spec: ServiceSpec, all: readonly Mount[]): ServiceSpec {
  const Mounts = all.filter((mount, i) => all.findIndex((m) => m.Source === mount.Source) === i);
  return withContainer(spec, { Mounts });
}

type ContainerSpec = NonNullable<NonNullable<ServiceSpec["TaskTemplate"]>["ContainerSpec"]>;

export function withContainer(spec: ServiceSpec, change: Partial<ContainerSpec>): ServiceSpec {
  const ContainerSpec = { ...spec.TaskTemplate?.ContainerSpec, ...change };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

export const withConstraints = (spec: ServiceSpec, Constraints: string[]): ServiceSpec => ({
  ...spec,
  TaskTemplate: { ...spec.TaskTemplate, Placement: { Constraints } },
});

export function drawConstraints(world: World): string[] {
  if (world.chance(0.5)) return [];
  return world.chance(0.5)
    ? [`node.labels.zone==${world.pick(["a", "b"])}`]
    : [`node.labels.host==${world.pick(world.machines).name}`];
}

export const drawReplicas = (world: World): number =>
  world.chance(world.options.replicated) ? world.pick([2, 2, 3, 4]) : 1;

export function drawUpdateConfig(world: World): UpdateConfig {
  return {
    Parallelism: world.pick([0, 1, 1]),
    Monitor: world.pick([1, 5]) * SECOND_NS,
    FailureAction: world.pick(["pause", "continue", "rollback"]),
    Order: world.chance(0.1) ? "start-first" : "stop-first",
  };
}

export function drawService(world: World, name: string): ServiceSpec {
  const kind = world.chance(0.9) ? "replicated" : world.pick(["global", "job"]);
  const spec: ServiceSpec = {
    Name: name,
    Labels: world.chance(0.3) ? { "com.docker.stack.namespace": "shop" } : {},
    Mode: kind === "replicated"
      ? { Replicated: { Replicas: drawReplicas(world) } }
      : kind === "job"
      ? { ReplicatedJob: { TotalCompletions: 1, MaxConcurrent: 1 } }
      : { Global: {} },
    TaskTemplate: {
      ContainerSpec: { Image: world.chance(0.7) ? "good:1" : world.pick(IMAGES) },
      Resources: { Limits: { MemoryBytes: MEMORY_LIMIT } },
      RestartPolicy: {
        Condition: kind === "job" ? "on-failure" : "any",
        Delay: world.pick([0, 1, 5, 5]) * SECOND_NS,
      },
      Placement: { Constraints: world.chance(0.3) ? drawConstraints(world) : [] },
    },
    ...(kind === "job" || world.chance(0.5) ? {} : { UpdateConfig: drawUpdateConfig(world) }),
  };
  // A global service has separate data on each node, so it shares none with other services.
  if (kind === "global") return withMounts(spec, [mountOf(`${name}_local`)]);
  const count = world.pick([1, 1, 2, 2, 3]);
  return withMounts(spec, Array.from({ length: count }, () => drawMount(world, name)));
}
