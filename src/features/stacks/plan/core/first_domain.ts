/**
 * The proxy reaches containers over the network `ingress`. When a service gets its first domain,
 * its containers without that network are replaced, and the plan must say so.
 */
import { lacksMesh } from "@/src/core/orchestrator/dirty.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import type { View } from "@/src/model/view.ts";

/**
 * Adds to the plan that the containers without that network are replaced. A comparison of the specs
 * does not show this.
 * @param after the cluster as it would be after the deployment's writes
 */
export function withFirstDomain(after: View, plan: ServicePlan): ServicePlan {
  const service = after.byName("service", plan.name);
  if (!service || plan.step !== "update" || plan.replaces > 0) return plan;
  const replaces = [...after.tasksOfService(service.ID)]
    .filter((task) => task.DesiredState === "running" && lacksMesh(service, task)).length;
  if (replaces === 0) return plan;
  const change = { field: "its first domain", before: "", after: "needs the network ingress" };
  return { ...plan, replaces, changes: [...plan.changes, { ...change, replaces: true }] };
}
