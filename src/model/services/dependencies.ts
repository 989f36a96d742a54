/**
 * Compose's `depends_on`: the labels that store it on a service, and the order of services that
 * follows from it. A member also waits for its owners.
 */
import type { ServiceSpec } from "./service_spec.ts";
import { ownerNames } from "./sharing.ts";
import { type Task, waitOf } from "../tasks/task.ts";

export const CONDITIONS = [
  "service_started",
  "service_healthy",
  "service_completed_successfully",
] as const;
export type Condition = typeof CONDITIONS[number];

/** A service that another service's tasks wait for. */
export interface ServiceDependency {
  readonly name: string;
  readonly condition: Condition;
}

/**
 * Service label that lists the service's dependencies, as comma-separated `name=condition` pairs.
 * Dependencies are stored in a label rather than in a spec field, because clients that update a
 * service keep unknown labels but drop unknown fields.
 */
export const DEPENDS_LABEL = "io.fleet.depends-on";

export function dependenciesText(list: readonly ServiceDependency[]): string {
  return list.map(({ name, condition }) => `${name}=${condition}`).sort().join(",");
}

/**
 * Returns a service's dependencies. Any client can write the dependency label, so invalid entries
 * can occur and are ignored.
 */
export function dependenciesOf(spec: ServiceSpec): ServiceDependency[] {
  const text = spec.Labels?.[DEPENDS_LABEL] ?? "";
  if (text === "") return [];
  return text.split(",").flatMap((pair) => {
    const [name = "", word = ""] = pair.split("=");
    const condition = CONDITIONS.find((known) => known === word);
    return name !== "" && condition ? [{ name, condition }] : [];
  });
}

/** Service label: the dependencies with `restart: true`, separated by commas. */
export const RESTARTS_WITH_LABEL = "io.fleet.restarts-with";

export const restartsWith = (spec: ServiceSpec): string[] =>
  spec.Labels?.[RESTARTS_WITH_LABEL]?.split(",") ?? [];

/** Service label: the dependencies with `required: false`, separated by commas. */
export const OPTIONAL_LABEL = "io.fleet.optional";

/** Whether the service starts although this dependency has failed. */
export const isOptional = (spec: ServiceSpec, dependency: string): boolean =>
  spec.Labels?.[OPTIONAL_LABEL]?.split(",").includes(dependency) ?? false;

/** The services that a service can wait for: its dependencies, and the owners that it joins. */
export const awaitedServices = (spec: ServiceSpec): { readonly name: string }[] => [
  ...dependenciesOf(spec),
  ...ownerNames(spec.TaskTemplate).map((name) => ({ name })),
];

/** Looks up a service by its name. */
type Find = (name: string) => { readonly Spec: ServiceSpec } | undefined;

/**
 * The names of the services that `specs` can wait for, directly or through other services, which
 * `find` looks up. Indirect ones matter: an app may depend on its database only through a
 * migration, which has long ended.
 */
export function awaitedThrough(specs: readonly ServiceSpec[], find: Find): Set<string> {
  const names = new Set(specs.flatMap(awaitedServices).map(({ name }) => name));
  // The loop also visits the names that it adds.
  for (const name of names) {
    for (const next of awaitedServices(find(name)?.Spec ?? {})) names.add(next.name);
  }
  return names;
}

/**
 * Maps each of `services` to the names of the others in that list that it waits for, directly or
 * through services outside the list.
 */
export function needsAmong<T extends { readonly Spec: ServiceSpec }>(
  services: readonly T[],
  find: Find,
): Map<T, string[]> {
  const names = new Set(services.map(({ Spec }) => Spec.Name));
  const findOutside: Find = (name) => names.has(name) ? undefined : find(name);
  const needsOf = (service: T): string[] =>
    [...awaitedThrough([service.Spec], findOutside)].filter((name) => names.has(name));
  return new Map(services.map((service) => [service, needsOf(service)]));
}

/**
 * The names of the services that a pending task waits for, by `depends_on` or to share with them.
 */
export const awaitedBy = (task: Task): readonly string[] => waitOf(task)?.Services ?? [];

/**
 * Groups the services so that each depends only on those of earlier groups. Services that depend on
 * each other in a circle form the last group, together with those that wait for them.
 */
export function dependencyGroups<T extends { readonly Spec: ServiceSpec }>(
  services: readonly T[],
  find: Find = () => undefined,
): T[][] {
  const ungrouped = new Map(
    [...needsAmong(services, find)].map((
      [service, needs],
    ) => [service.Spec.Name, { service, needs }]),
  );
  const groups: T[][] = [];
  while (ungrouped.size > 0) {
    const waiting = [...ungrouped.values()];
    const ready = waiting.filter(({ needs }) => !needs.some((name) => ungrouped.has(name)));
    // If no service is ready, the rest depend on a circle, and form the last group.
    const group = (ready.length > 0 ? ready : waiting).map(({ service }) => service);
    for (const { Spec } of group) ungrouped.delete(Spec.Name);
    groups.push(group);
  }
  return groups;
}
