/**
 * The routes that begin and follow an operation, and the route that waits until services are ready.
 * Both GET routes are long polls.
 */
import { next } from "@/src/api/routes/next.ts";
import { plainNumber, plainText } from "@/src/api/routes/query.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError } from "@/src/base/errors.ts";
import { fnv32 } from "@/src/base/fnv.ts";
import { readinessOf } from "@/src/core/orchestrator/readiness.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import {
  type DependsOnEntry,
  followed,
  meetsNeeds,
  needsOf,
  removalAndCreationVerdict,
  started,
  worstVerdict,
} from "./core/verdict.ts";
import {
  AWAITED,
  type Awaited,
  findOperation,
  OperationRequest,
  type ReadinessAnswer,
  type Verdict,
} from "./operation.model.ts";
import { operate } from "./begin_operation.handlers.ts";

/**
 * The readiness of the services `ids`, or of all services, and whether each has met `goal`. `Mark`
 * is a hash of the answer, which the client sends back as `after`.
 * @param sinceMs when the client requested the start, or 0 if it does not say
 */
function readiness(
  view: View,
  ids: readonly string[] | undefined,
  goal: Awaited,
  sinceMs: number,
): ReadinessAnswer {
  const chosen = ids ? [...new Set(ids)].map((ID) => ({ ID })) : [...view.all("service")];
  const needs = needsOf(view, chosen);
  const Services = chosen.map(({ ID }) => {
    const service = view.get("service", ID);
    if (!service) return { ID, State: "stopped" as const, ...removalAndCreationVerdict(view, ID) };
    const verdict = verdictOn(view, service, goal, sinceMs, needs.get(service.Spec.Name!));
    return { ID, ...readinessOf(view, service, sinceMs), ...verdict };
  });
  return { Mark: fnv32(JSON.stringify(Services)), Services };
}

/**
 * Whether the service has met `goal`. `settled` means that the containers of removed replicas have
 * ended. `followed` means that the services that share its namespaces have restarted after it.
 * @param needs the `depends_on` conditions that other services have on this one
 */
function verdictOn(
  view: View,
  service: Service,
  goal: Awaited,
  sinceMs: number,
  needs: readonly DependsOnEntry[] | undefined,
): Verdict {
  if (goal === "settled") return removalAndCreationVerdict(view, service.ID);
  if (goal === "followed") return followed(view, service, sinceMs);
  return worstVerdict([meetsNeeds(view, service, needs), started(view, service, sinceMs)]);
}

export const operationRoutes: readonly Route[] = [
  route(
    "POST /fleet/operations",
    "Stop, start or restart services in the order of their dependencies",
    {
      right: "operate",
      sight: "stack",
      dashboard: "operator",
      body: [OperationRequest, "operation"],
      serve: async (c, parts) => c.json(await operate(parts, parts.body, c.req.raw.signal)),
    },
  ),
  route("GET /fleet/operations/:id", "Follow a stop, start or restart", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    query: { after: plainNumber },
    async serve(c, { backend, query: { after = -1 } }) {
      const id = c.req.param("id");
      const record = await next(backend, {
        read: (view) => findOperation(view, id),
        isNew: (operation) => operation?.Result !== "running" || operation.Version.Index > after,
        matters: ({ table, object }) => table === "job" && object.ID === id,
      }, c.req.raw.signal);
      // Without this refusal, a client would wait for ever while the cluster has no leader.
      const isIdle = !record || (record.Result === "running" && record.Version.Index <= after);
      if (isIdle && (await backend.read(() => null, c.req.raw.signal)).stale) {
        throw new FleetError(
          "unavailable",
          'no leader continues the operation: see "fleet doctor"',
        );
      }
      if (record) return c.json(record);
      throw new FleetError("not-found", `the operation ${id} is not kept: see fleet history`);
    },
  }),
  route("GET /fleet/readiness", "Tell whether services run, or wait for a change of that", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    query: { ids: plainText, goal: plainText, since: plainText, after: plainNumber },
    async serve(c, { backend, query }) {
      const goal = AWAITED.find((word) => word === (query.goal ?? "started"));
      if (!goal) throw new FleetError("invalid", `unknown goal: use one of ${AWAITED.join(", ")}`);
      const ids = query.ids?.split(",");
      const sinceMs = Date.parse(query.since ?? "") || 0;
      const answer = await next(backend, {
        read: (view) => readiness(view, ids, goal, sinceMs),
        isNew: ({ Mark }) => Mark !== query.after,
        matters: ({ table }) => table === "task" || table === "service",
      }, c.req.raw.signal);
      return c.json(answer);
    },
  }),
];
