import type { ServiceSpec } from "./service_spec.ts";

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
 * This is a label because clients keep unknown labels when they update a service, but drop unknown
 * fields of the spec.
 */
export const DEPENDS_LABEL = "io.fleet.depends-on";

export function dependenciesText(list: readonly ServiceDependency[]): string {
  return list.map(({ name, condition }) => `${name}=${condition}`).sort().join(",");
}

/** Dependencies of a service. Ignores invalid parts of the label, which any client can write. */
export function dependenciesOf(spec: ServiceSpec): ServiceDependency[] {
  const text = spec.Labels?.[DEPENDS_LABEL] ?? "";
  if (text === "") return [];
  return text.split(",").flatMap((pair) => {
    const [name = "", word = ""] = pair.split("=");
    const condition = CONDITIONS.find((each) => each === word);
    return name !== "" && condition ? [{ name, condition }] : [];
  });
}
