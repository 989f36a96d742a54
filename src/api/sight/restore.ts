import { HIDDEN, holdsLogins } from "../../model/hidden_values.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";

type Labelled = Pick<ServiceSpec, "Labels">;

/**
 * Puts the stored logins back in place of hidden ones. To scale or restart a service, a maintainer's
 * client sends the spec as it has read it.
 */
export function withStoredLogins(given: ServiceSpec, stored: ServiceSpec): ServiceSpec {
  const spec = restored(given, stored);
  const container = spec.TaskTemplate?.ContainerSpec;
  if (!container) return spec;
  const ContainerSpec = restored(container, stored.TaskTemplate?.ContainerSpec);
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

function restored<T extends Labelled>(given: T, stored: Labelled | undefined): T {
  const kept = Object.entries(stored?.Labels ?? {})
    .filter(([name]) => given.Labels?.[name] === HIDDEN && holdsLogins(name));
  if (kept.length === 0) return given;
  return { ...given, Labels: { ...given.Labels, ...Object.fromEntries(kept) } };
}
