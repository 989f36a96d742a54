/**
 * Ties new services to this node during a takeover. Their data is here, and another node can have a
 * volume or folder of the same name.
 */
import { hasOneReplica } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { StackPlan } from "@/src/core/stack/plan/plan.ts";
import { commonMounts } from "@/src/model/data/task_data.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { PlanInput } from "./plan_input.ts";

/** The placement constraint of each service that needs one, by the name of the service. */
export function takeoverConstraints(
  plan: StackPlan,
  { request, nodeId }: PlanInput,
): Map<string, string> {
  const constraint = `node.id==${nodeId}`;
  const isTakenOver = (name: string) =>
    request.Takeover?.Containers.some(({ Service }) => Service === name);
  const constrained = plan.services.filter(({ name, step, spec }) =>
    step === "create" && needsConstraint(spec, constraint) && isTakenOver(name)
  );
  return new Map(constrained.map(({ name }) => [name, constraint]));
}

/**
 * Whether the takeover must tie the service to this node. It must if the service writes to a volume
 * or folder, or if it has one replica and no constraints of its own.
 */
function needsConstraint(spec: ServiceSpec, constraint: string): boolean {
  const constraints = spec.TaskTemplate?.Placement?.Constraints ?? [];
  if (!spec.Mode?.Replicated || constraints.includes(constraint)) return false;
  if (commonMounts(spec.TaskTemplate).some(({ writes }) => writes)) return true;
  return hasOneReplica(spec) && constraints.length === 0;
}
