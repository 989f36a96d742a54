import { useState } from "preact/hooks";
import { HIDDEN, isPlaceholder } from "@/src/model/access/hidden_values.ts";
import { changeSpecValues, valuesOf } from "@/src/model/access/spec_values.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

export const hiddenSpec = (spec: ServiceSpec): ServiceSpec => changeSpecValues(spec, () => HIDDEN);

/**
 * Values are often passwords, so they stay hidden until a click. There is no button if the agent has
 * sent none of the values of `specs`.
 */
export function useValuesShown(...specs: readonly ServiceSpec[]) {
  const [isShown, setShown] = useState(false);
  const values = specs.flatMap((spec) => [...valuesOf(spec).values()]);
  const button = !values.every(isPlaceholder) && (
    <button
      type="button"
      data-shows
      onClick={() => setShown(!isShown)}
    >
      {isShown ? "Hide values" : "Show values"}
    </button>
  );
  return { isShown, button, lacksSome: values.some(isPlaceholder) };
}
