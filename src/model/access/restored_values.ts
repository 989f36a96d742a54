import { FleetError } from "../../base/errors.ts";
import {
  HIDDEN,
  holdsLogins,
  isSecretVariable,
  SECRET_ENV_LABEL,
  withoutValue,
} from "./hidden_values.ts";
import type { ServiceSpec } from "../services/service_spec.ts";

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
  // A value that comes back stays secret, even if the client has dropped the label.
  const unmarked = (container.Env ?? [])
    .filter((variable) => secrets.has(variable) && !isSecretVariable(container.Labels, variable))
    .map(nameOf);
  const names = unmarked.concat(container.Labels?.[SECRET_ENV_LABEL] ?? []).join(",");
  const marked = unmarked.length > 0
    ? { ...container, Labels: { ...container.Labels, [SECRET_ENV_LABEL]: names } }
    : container;
  const ContainerSpec = { ...restored(marked, before), ...(Env && { Env }) };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

const nameOf = (variable: string): string => variable.split("=", 1)[0]!;

/** An exported file must not make the placeholder a password. @throws FleetError invalid */
export function checkNoneHidden({ Name, TaskTemplate }: ServiceSpec): void {
  const { Env, Labels } = TaskTemplate?.ContainerSpec ?? {};
  const name = Env?.filter((variable) => variable === `${nameOf(variable)}=${HIDDEN}`)
    .map(nameOf).find((name) => isSecretVariable(Labels, name));
  if (name === undefined) return;
  throw new FleetError(
    "invalid",
    `the secret variable ${name} of ${
      Name ?? "the service"
    } was copied as ${HIDDEN}: give its real value`,
  );
}

function restored<T extends Labelled>(given: T, stored: Labelled | undefined): T {
  const kept = Object.entries(stored?.Labels ?? {})
    .filter(([name]) => given.Labels?.[name] === HIDDEN && holdsLogins(name));
  if (kept.length === 0) return given;
  return { ...given, Labels: { ...given.Labels, ...Object.fromEntries(kept) } };
}
