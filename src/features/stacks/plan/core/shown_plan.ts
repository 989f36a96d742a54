/** Converts a plan into the form that the API returns, for dry runs and for the client's output. */
import type { ServicePlan, StackPlan } from "@/src/core/stack/plan/plan.ts";
import { planLines } from "@/src/core/stack/plan/plan_text.ts";
import { mountsOf, pathOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { DeployRequest, ShownPlan } from "../../request/request.model.ts";

/**
 * A plan as the API shows it. It has no whole specs, and no data of secrets and configs.
 */
export function shownPlan(
  planned: StackPlan,
  request: Pick<DeployRequest, "Prune" | "ShowValues" | "Selection">,
): ShownPlan {
  const { Prune: prune = false, ShowValues, Selection } = request;
  const plan = ShowValues ? { ...planned, services: planned.services.map(withValues) } : planned;
  const { createNetworks, files, services, gone } = plan;
  const changed = services.filter(({ step }) => step !== "none");
  const stepOfGone = prune ? "remove" : "stay";
  return {
    Networks: createNetworks.map(({ Name }) => ({ Name, Step: "create" })),
    Files: files.map(({ kind, name, step }) => ({ Kind: kind, Name: name, Step: step })),
    Services: [
      ...services.map(shownService),
      ...gone.map(({ Spec }) => ({ Name: Spec.Name ?? "", Step: stepOfGone } as const)),
    ],
    Mounts: Object.fromEntries(services.map((service) => [service.name, sourcesByPath(service)])),
    // `Lines` is the whole plan as text. `Changes` leaves out the services that stay as they are.
    Lines: planLines(plan, prune, Selection && "--remove-orphans"),
    Changes: planLines({ ...plan, services: changed, gone: prune ? gone : [] }, prune),
  };
}

function withValues(service: ServicePlan): ServicePlan {
  return { ...service, changes: service.changes.map((change) => change.withValues ?? change) };
}

function shownService(
  { name, step, replaces, changes }: ServicePlan,
): ShownPlan["Services"][number] {
  const Changes = changes.map(({ field, before, after }) => ({
    Field: field,
    Before: before,
    After: after,
  }));
  return { Name: name, Step: step, ReplacedTasks: replaces, Changes };
}

function sourcesByPath({ spec }: ServicePlan): Record<string, string> {
  return Object.fromEntries(mountsOf(spec).map((mount) => [pathOf(mount), mount.Source ?? ""]));
}
