/** Hides the values of two specs before a plan compares them, so that no text can have one. */
import { HIDDEN, isSecretVariable } from "./hidden_values.ts";
import type { ShownValues } from "./shown_values.ts";
import { changeSpecValues, isSameValue, type Place, valuesOf } from "./spec_values.ts";
import type { ServiceSpec } from "../services/service_spec.ts";

/** Stands for a hidden value that replaces another, so that the specs still differ there. */
export const NEW_VALUE = "(new value)";

export function maskedSpecs(
  before: ServiceSpec,
  after: ServiceSpec,
  shown: Exclude<ShownValues, "all">,
): [ServiceSpec, ServiceSpec] {
  const isSecretIn = ({ TaskTemplate }: ServiceSpec, variable: string) =>
    isSecretVariable(TaskTemplate?.ContainerSpec?.Labels, variable);
  const isHidden = ({ variable }: Place): boolean => {
    if (shown === "none") return true;
    return variable !== undefined && (isSecretIn(before, variable) || isSecretIn(after, variable));
  };
  const oldValues = valuesOf(before);
  return [
    changeSpecValues(before, (value, place) => isHidden(place) ? HIDDEN : value),
    changeSpecValues(after, (value, place) => {
      if (!isHidden(place)) return value;
      return isSameValue(oldValues.get(place.name) ?? value, value) ? HIDDEN : NEW_VALUE;
    }),
  ];
}
