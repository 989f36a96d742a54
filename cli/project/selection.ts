/** Applies the arguments of `fleet up` to a plan. No effects. */
import { FleetError } from "../../src/base/errors.ts";
import { withSpec } from "../../src/core/stack/plan.ts";
import type { ObservedStack, StackPlan } from "../../src/core/stack/plan.ts";
import { awaitedServices } from "../../src/model/dependencies.ts";
import { stackService } from "../../src/model/compose_labels.ts";

export interface Selection {
  readonly stack: string;
  /** Keys of the file; none means all. */
  readonly services: readonly string[];
  /** Services whose profiles are not selected. They are no orphans. */
  readonly inactive: readonly string[];
  readonly noDeps?: boolean;
  readonly forceRecreate?: boolean;
  readonly scale?: readonly (readonly [string, number])[];
}

/** @throws FleetError invalid for a service that the file lacks */
export function selected(
  plan: StackPlan,
  observed: ObservedStack,
  selection: Selection,
): StackPlan {
  const { stack, services, inactive, noDeps, forceRecreate, scale = [] } = selection;
  const specs = new Map(plan.services.map(({ name, spec }) => [name, spec]));
  const fullName = (key: string) => {
    if (specs.has(stackService(stack, key))) return stackService(stack, key);
    const keys = [...specs.keys()].map((name) => name.slice(stack.length + 1));
    throw new FleetError(
      "invalid",
      `the project has no service ${key}: choose from ${keys.join(", ")}`,
    );
  };
  const named = services.length > 0 ? services.map(fullName) : [...specs.keys()];
  const replicas = new Map(scale.map(([key, count]) => [fullName(key), count]));
  const wanted = new Set(named);
  for (const name of noDeps ? [] : wanted) {
    for (const other of awaitedServices(specs.get(name) ?? {})) wanted.add(other.name);
  }
  return {
    ...plan,
    gone: plan.gone.filter(({ Spec }) =>
      !inactive.some((key) => Spec.Name === stackService(stack, key))
    ),
    services: plan.services.filter(({ name }) => wanted.has(name)).map((service) => {
      const Replicas = replicas.get(service.name);
      const isForced = forceRecreate && service.current && named.includes(service.name);
      const changed = (spec: typeof service.spec) => ({
        ...spec,
        ...(Replicas === undefined ? {} : { Mode: { Replicated: { Replicas } } }),
        ...(isForced
          ? {
            TaskTemplate: {
              ...spec.TaskTemplate,
              ForceUpdate: (spec.TaskTemplate?.ForceUpdate ?? 0) + 1,
            },
          }
          : {}),
      });
      const fallback = service.asItRuns ? { asItRuns: changed(service.asItRuns) } : {};
      return { ...withSpec(service, changed(service.spec), observed), ...fallback };
    }),
  };
}
