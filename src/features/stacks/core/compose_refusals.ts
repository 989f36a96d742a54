/** The mistakes in a file at which `docker compose up` fails. What runs with them already stays. */
import type { ServicePlan } from "../../../core/stack/plan.ts";
import { dependenciesOf, isOptional } from "../../../model/dependencies.ts";
import { replicasOf } from "../../../model/service.ts";
import type { ServiceSpec } from "../../../model/service_spec.ts";
import { containerName } from "../../../model/shared_names.ts";

/** Replicas, or two services, with one `container_name`. */
export function sharedContainerNames(services: readonly ServicePlan[]): string[] {
  const count = (specs: readonly (ServiceSpec | undefined)[], name: string) =>
    specs.reduce(
      (sum, spec) => sum + (spec && containerName(spec) === name ? replicasOf(spec) : 0),
      0,
    );
  return [...Map.groupBy(services, ({ spec }) => containerName(spec))].flatMap(([name, own]) => {
    if (name === undefined) return [];
    const before = count(own.map(({ current }) => current?.Spec), name);
    if (count(own.map(({ spec }) => spec), name) <= Math.max(1, before)) return [];
    const users = own.map((one) => one.name).join(" and ");
    return own.length > 1
      ? `${users} cannot both have the container name "${name}": change one container_name`
      : `the replicas of ${users} cannot all have the container name "${name}": remove container_name`;
  });
}

/** Whether the spec has a health check. Undefined if its image decides. */
function hasCheck({ TaskTemplate }: ServiceSpec): boolean | undefined {
  const [kind] = TaskTemplate?.ContainerSpec?.Healthcheck?.Test ?? [];
  return kind === undefined ? undefined : kind !== "NONE";
}

/**
 * Waits for the health of a service that has no check.
 * @param unchecked the services whose images are known to have no check
 */
export function uncheckedDependencies(
  services: readonly ServicePlan[],
  unchecked: ReadonlySet<string>,
): string[] {
  const awaited = (spec: ServiceSpec = {}) =>
    dependenciesOf(spec)
      .filter(({ name, condition }) => condition === "service_healthy" && !isOptional(spec, name))
      .map(({ name }) => name);
  return services.flatMap(({ name, spec, current }) =>
    services.filter((other) => {
      if (!awaited(spec).includes(other.name) || replicasOf(other.spec) === 0) return false;
      const isOld = awaited(current?.Spec).includes(other.name) && other.current &&
        !hasCheck(other.current.Spec);
      return !isOld && !(hasCheck(other.spec) ?? !unchecked.has(other.name));
    }).map((other) =>
      `${name} waits until ${other.name} is healthy, but ${other.name} has no healthcheck: give it one, or write condition: service_started`
    )
  );
}
