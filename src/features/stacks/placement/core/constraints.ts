/** Sets the placement constraints of a service's spec. */
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

export function withConstraints(spec: ServiceSpec, Constraints: readonly string[]): ServiceSpec {
  const task = spec.TaskTemplate;
  return { ...spec, TaskTemplate: { ...task, Placement: { ...task?.Placement, Constraints } } };
}
