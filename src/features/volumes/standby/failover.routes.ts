/** The routes of `fleet stack failover`: its plans, and the failover of one app. */
import type { Backend } from "@/src/api/backend.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError } from "@/src/base/errors.ts";
import { appFailover } from "@/src/core/data/failover/app_failover.ts";
import { checkStackName } from "@/src/core/stack/naming.ts";
import type { View } from "@/src/model/view.ts";
import { checkStackExists } from "../inventory/core/stack_data.ts";
import { failoverPlan, failoverPlans } from "./core/failover_plans.ts";
import type { AppFailoverPlan } from "./failover_plan.model.ts";
import { useCopies } from "./copy.routes.ts";

export const failoverRoutes: readonly Route[] = [
  route("GET /fleet/failovers", "Show what a failover would do for each stack", {
    dashboard: "operator",
    async serve(c, { backend }) {
      // The plans depend on whether the read has found a leader. Nothing is awaited after it.
      const { value, stale } = await backend.read(
        (view, nowMs) => ({ view, nowMs }),
        c.req.raw.signal,
      );
      const { managers } = backend.managerState();
      const selfId = backend.localState().nodeId;
      return c.json(failoverPlans(value.view, { selfId, managers, stale }, value.nowMs));
    },
  }),
  route("POST /fleet/stacks/:stack/failover", "Replace all of a stack's lost data with copies", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const app = c.req.param("stack");
      checkStackName(app);
      return c.json(await failOver(backend, app, c.req.raw.signal));
    },
  }),
  route("POST /fleet/failovers/:app/dismiss", "End the notice of an app's failover", {
    dashboard: "operator",
    async serve(c, { backend }) {
      await backend.call("failover.dismiss", { name: c.req.param("app") }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];

/**
 * Returns the plan once its copies are in place. After an interruption, a second call replaces the
 * data that is still lost.
 * @throws FleetError conflict if the app has lost data that no copy can replace
 */
async function failOver(
  backend: Backend,
  app: string,
  signal: AbortSignal,
): Promise<AppFailoverPlan> {
  const decide = (view: View, nowMs: number) => {
    checkStackExists(view, app);
    const plan = failoverPlan(view, app, { nowMs, silent: [] });
    return { plan, failover: appFailover(view, app) };
  };
  const { value: { plan, failover } } = await backend.read(decide, signal);
  if (plan.Kind === "refused") throw new FleetError("conflict", plan.Reason);
  if (failover.kind !== "possible") return plan;
  const copies = failover.sets.map(({ set, copy }) => ({ names: set.names, nodeId: copy.nodeId }));
  await useCopies(backend, copies, signal);
  return plan;
}
