/** What the store shows of a ready service, beyond that its tasks run. */
import { managerBelow } from "../../../model/levels.ts";
import type { Service } from "../../../model/service.ts";
import type { View } from "../../../model/view.ts";
import type { Progress } from "../model/stack.ts";
import type { ServiceState } from "../../../core/orchestrator/service_state.ts";

/** Whether all managers keep a deployment's `Evidence` and `MinRunMs`. */
export const keepsEvidence = (view: View): boolean => !managerBelow(view, "stacks", 4);

export function evidenceOf(
  view: View,
  { Spec, Schedule }: Service,
  { tasks, isHealthy }: ServiceState,
): Pick<Progress, "Evidence"> {
  const isIn = (state: string) => tasks.some(({ Status }) => Status.State === state);
  if (!keepsEvidence(view)) return {};
  if (!isIn("running")) return isIn("complete") && !Schedule ? { Evidence: "completed" } : {};
  const [check = "NONE"] = Spec.TaskTemplate?.ContainerSpec?.Healthcheck?.Test ?? [];
  return isHealthy && check !== "NONE" ? { Evidence: "healthy" } : {};
}
