/**
 * Finds the mistakes in a compose file at which `docker compose up` fails, so that fleet's `up`
 * fails at them too.
 */
import { type ObservedStack, type ServicePlan, withSpec } from "@/src/core/stack/plan/plan.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { awaitedServices, dependenciesOf, isOptional } from "@/src/model/services/dependencies.ts";
import { replicasOf } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { containerName } from "@/src/model/access/shared_names.ts";
import { isStopped, withStop } from "@/src/model/services/stopped.ts";

/** Finds replicas or services that would share a `container_name`, unless they do so already. */
export function sharedContainerNames(services: readonly ServicePlan[]): string[] {
  const byContainerName = Map.groupBy(services, ({ spec }) => containerName(spec));
  return [...byContainerName].flatMap(([name, group]) => {
    if (name === undefined) return [];
    const before = countContainers(name, group.flatMap(({ current }) => current?.Spec ?? []));
    const after = countContainers(name, group.map(({ spec }) => spec));
    if (after <= Math.max(1, before)) return [];
    const users = group.map((service) => service.name).join(" and ");
    return group.length > 1
      ? `${users} cannot both have the container name "${name}": change one container_name`
      : `the replicas of ${users} cannot all have the container name "${name}": remove container_name`;
  });
}

function countContainers(name: string, specs: readonly ServiceSpec[]): number {
  return specs.filter((spec) => containerName(spec) === name)
    .reduce((sum, spec) => sum + replicasOf(spec), 0);
}

/**
 * New services whose `depends_on` names no service, or one whose profile is not selected.
 * Released versions have deployed such files, so a service that exists is not refused.
 * @param inactive the services whose profiles are not selected
 */
export function unknownDependencies(
  stack: string,
  { services }: StackFile,
  planned: readonly ServicePlan[],
  inactive: readonly string[],
): string[] {
  const mistakes: string[] = [];
  for (const [key, { depends_on = {} }] of Object.entries(services)) {
    const isNew = planned.some(({ name, current }) =>
      name === stackService(stack, key) && !current
    );
    if (!isNew) continue;
    for (const [dependency, { required }] of Object.entries(depends_on)) {
      if (!required || Object.hasOwn(services, dependency)) continue;
      mistakes.push(
        inactive.includes(dependency)
          ? `service ${key} depends on ${dependency}, whose profile is not selected: add --profile, or write required: false`
          : `service ${key} depends on a service that the file lacks: correct depends_on`,
      );
    }
  }
  return mistakes;
}

/**
 * Services whose health check gets a `start_interval` without a `start_period`, so that the
 * interval has no effect. A deployed stack can have such a file. So only a new stack, or an
 * existing service that gains the mistake, is refused: an old stack that is down still comes up.
 */
export function idleStartIntervals(
  services: readonly ServicePlan[],
  isNewStack: boolean,
): string[] {
  const isIdle = ({ TaskTemplate }: ServiceSpec) => {
    const { StartInterval, StartPeriod } = TaskTemplate?.ContainerSpec?.Healthcheck ?? {};
    return !!StartInterval && StartPeriod === undefined;
  };
  return services
    .filter(({ spec, current }) => isIdle(spec) && (current ? !isIdle(current.Spec) : isNewStack))
    .map(({ name }) =>
      `service ${name}: healthcheck.start_interval requires healthcheck.start_period to be set`
    );
}

/** The spec decides whether a service has a health check. If the spec is silent, the image does. */
function lacksHealthCheck(
  { name, spec }: ServicePlan,
  withoutImageCheck: ReadonlySet<string>,
): boolean {
  const [kind] = spec.TaskTemplate?.ContainerSpec?.Healthcheck?.Test ?? [];
  return kind === undefined ? withoutImageCheck.has(name) : kind === "NONE";
}

/**
 * Finds the services that would wait for ever, because they need the health of a dependency that
 * has no health check. Such a service is planned as stopped, and so are its dependents. A service
 * that runs already keeps running. `failures` has a sentence for each such required dependency.
 * @param planned the services, each after its dependencies
 * @param withoutImageCheck the services whose images are known to have no check
 */
export function withoutEndlessWaits(
  planned: readonly ServicePlan[],
  withoutImageCheck: ReadonlySet<string>,
  observed: ObservedStack,
): { services: ServicePlan[]; failures: string[]; warnings: string[] } {
  const neverHealthy = new Set(
    planned.filter((service) =>
      replicasOf(service.spec) > 0 && lacksHealthCheck(service, withoutImageCheck)
    )
      .map(({ name }) => name),
  );
  const services: ServicePlan[] = [];
  const failures: string[] = [];
  const warnings: string[] = [];
  const stopped = new Set<string>();
  for (const service of planned) {
    const { name, spec } = service;
    const waits = endlessWaitsOf(service, neverHealthy);
    failures.push(...waits.failures);
    warnings.push(...waits.warnings);
    const cannotStart = waits.failures.length > 0 ||
      awaitedServices(spec).some((dependency) => stopped.has(dependency.name));
    if (cannotStart && mayStayStopped(service)) stopped.add(name);
    services.push(stopped.has(name) ? withSpec(service, withStop(spec), observed) : service);
  }
  return { services, failures, warnings };
}

/** An endless wait for a required dependency is a failure, and for an optional one a warning. */
function endlessWaitsOf(
  { name, spec }: ServicePlan,
  neverHealthy: ReadonlySet<string>,
): { failures: string[]; warnings: string[] } {
  const awaited = dependenciesOf(spec)
    .filter((other) => other.condition === "service_healthy" && neverHealthy.has(other.name))
    .map((other) => other.name);
  return {
    failures: awaited.filter((other) => !isOptional(spec, other)).map((other) =>
      `${name} waits until ${other} is healthy, but ${other} has no healthcheck: give it one, or write condition: service_started`
    ),
    warnings: awaited.filter((other) => isOptional(spec, other)).map((other) =>
      `${name} does not wait for the health of its optional dependency ${other}, which has no healthcheck`
    ),
  };
}

function mayStayStopped({ spec, current }: ServicePlan): boolean {
  if (!spec.Mode?.Replicated) return false;
  return !current || isStopped(current.Spec);
}
