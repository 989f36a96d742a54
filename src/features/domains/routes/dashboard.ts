import type { Backend } from "@/src/api/backend.ts";
import { nodeLink, SELF } from "@/src/api/node_answer.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { compareText } from "@/src/base/compare_text.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import {
  dashboardOf,
  type DashboardStatus,
  dashboardUrl,
  managerHost,
} from "@/src/model/cluster/dashboard.ts";
import { int, obj, opt, str } from "@/src/model/json.ts";
import { DASHBOARD_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { dashboardDomain } from "../model/listed_domain.ts";
import { DASHBOARD_SERVICE } from "../core/web_assignments.ts";
import { checkConfirmed, watchAccess } from "../enforced_access.handlers.ts";
import { closedDashboardHost } from "@/src/model/ports/public_ports.ts";
import type { View } from "@/src/model/view.ts";

/** The routes of `fleet ui status`, `enable` and `disable`. */
export const dashboardRoutes: readonly Route[] = [
  route("GET /fleet/ui", "Show where the managers serve the dashboard", {
    serve: async (c, { backend }) => c.json(await statusOf(backend, c.req.raw.signal)),
  }),
  route("POST /fleet/ui", "Serve the dashboard on all managers", {
    body: [obj({ Port: opt(int), Domain: opt(str) }), "settings"],
    async serve(c, { backend, body: { Port: port, Domain: domain } }) {
      const access = await watchAccess(backend, [DASHBOARD_SERVICE], c.req.raw.signal);
      await backend.call("dashboard.enable", { port, domain }, c.req.raw.signal);
      await checkConfirmed(access);
      return c.body(null, 204);
    },
  }),
  route("DELETE /fleet/ui", "Stop serving the dashboard", {
    async serve(c, { backend }) {
      await backend.call("dashboard.disable", {}, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];

async function statusOf(backend: Backend, signal: AbortSignal): Promise<DashboardStatus> {
  const { value: { port, domain, managers } } = await backend.read((view) => ({
    port: dashboardOf(view)?.Port,
    domain: dashboardDomain(view, Date.now()),
    managers: [...view.all("node")].filter(({ Role }) => Role === "manager")
      .map((node) => ({ node, place: placeOn(view, node) })),
  }), signal);
  const Managers = await Promise.all(managers.map(async ({ node, place }) => ({
    Name: nodeName(node),
    ...place,
    ...await callNode(
      nodeLink(backend),
      node.ID === backend.localState().nodeId ? SELF : node.ID,
      DASHBOARD_CALLS["dashboard-state"],
      {},
      { signal },
    )
      .catch(() => ({ Problem: "it does not answer: see fleet doctor" })),
  })));
  return {
    Enabled: port !== undefined,
    ...(domain ? { Domain: domain.Name } : {}),
    ...(domain?.Problem ? { DomainProblem: domain.Problem } : {}),
    Managers: Managers.sort((a, b) => compareText(a.Name, b.Name)),
  };
}

function placeOn(view: View, node: Node): Pick<DashboardStatus["Managers"][0], "URL" | "ClosedAt"> {
  const port = dashboardOf(view)?.Port;
  if (!port) return {};
  const ClosedAt = closedDashboardHost(view, node);
  return ClosedAt ? { ClosedAt } : { URL: dashboardUrl(managerHost(node), port) };
}
