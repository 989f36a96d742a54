/** Deals with the placeholders in a spec that a client has read, and sends back. */
import { FleetError } from "../../base/errors.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { HIDDEN, isPlaceholder, isSecretVariable, SECRET_ENV_LABEL } from "./hidden_values.ts";
import { changeSpecValues, valuesOf } from "./spec_values.ts";

/** A quick test, which spares most specs the walk through all their values. */
const mayHavePlaceholder = (spec: ServiceSpec): boolean => JSON.stringify(spec).includes(HIDDEN);

/**
 * Puts the stored values back in place of hidden ones. To scale or restart a service, a client sends
 * the spec as it has read it.
 */
export function withStoredValues(given: ServiceSpec, stored: ServiceSpec): ServiceSpec {
  if (!mayHavePlaceholder(given)) return given;
  const storedValues = valuesOf(stored);
  const storedLabels = stored.TaskTemplate?.ContainerSpec?.Labels;
  const secrets: string[] = [];
  const spec = changeSpecValues(given, (value, { name, variable }) => {
    const storedValue = storedValues.get(name);
    if (!isPlaceholder(value) || storedValue === undefined) return value;
    if (variable !== undefined && isSecretVariable(storedLabels, variable)) secrets.push(variable);
    return storedValue;
  });
  return withSecretMarks(spec, secrets);
}

/** A value that comes back stays secret, even if the client has dropped the label. */
function withSecretMarks(spec: ServiceSpec, secrets: readonly string[]): ServiceSpec {
  const container = spec.TaskTemplate?.ContainerSpec;
  const unmarked = secrets.filter((name) => !isSecretVariable(container?.Labels, name));
  if (unmarked.length === 0) return spec;
  const names = unmarked.concat(container?.Labels?.[SECRET_ENV_LABEL] ?? []).join(",");
  const Labels = { ...container?.Labels, [SECRET_ENV_LABEL]: names };
  const ContainerSpec = { ...container, Labels };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

/** An exported file must not make the placeholder a password. @throws FleetError invalid */
export function checkNoneHidden(spec: ServiceSpec): void {
  if (!mayHavePlaceholder(spec)) return;
  const [place] = [...valuesOf(spec)].find(([, value]) => isPlaceholder(value)) ?? [];
  if (place === undefined) return;
  const service = spec.Name ?? "the service";
  throw new FleetError(
    "invalid",
    `the ${place} of ${service} was copied as ${HIDDEN}: give its real value`,
  );
}
