import { HIDDEN, holdsLogins, isSecretVariable, withoutValue } from "../../model/hidden_values.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";

type Labelled = Pick<ServiceSpec, "Labels">;

/**
 * Puts the stored logins and secret variables back in place of hidden ones. To scale or restart a
 * service, a client sends the spec as it has read it.
 */
export function withStoredLogins(given: ServiceSpec, stored: ServiceSpec): ServiceSpec {
  const spec = restored(given, stored);
  const container = spec.TaskTemplate?.ContainerSpec;
  if (!container) return spec;
  const before = stored.TaskTemplate?.ContainerSpec;
  const secrets = new Map(
    before?.Env?.filter((variable) => isSecretVariable(before.Labels, variable))
      .map((variable) => [withoutValue(variable), variable]),
  );
  const Env = container.Env?.map((variable) => secrets.get(variable) ?? variable);
  const ContainerSpec = { ...restored(container, before), ...(Env && { Env }) };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

function restored<T extends Labelled>(given: T, stored: Labelled | undefined): T {
  const kept = Object.entries(stored?.Labels ?? {})
    .filter(([name]) => given.Labels?.[name] === HIDDEN && holdsLogins(name));
  if (kept.length === 0) return given;
  return { ...given, Labels: { ...given.Labels, ...Object.fromEntries(kept) } };
}
