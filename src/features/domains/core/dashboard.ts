import { FleetError } from "@/src/base/errors.ts";
import { parseHostPort } from "@/src/base/addresses.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { hasPort } from "@/src/model/ports/port_ranges.ts";
import { DASHBOARD_PORT, dashboardOf, managerHost } from "@/src/model/cluster/dashboard.ts";
import { parseDomain } from "@/src/model/domains/domain.ts";
import { FREE_PORTS } from "@/src/model/ports/free_ports.ts";
import { timeMs } from "@/src/model/meta.ts";
import { WEB_PORTS } from "@/src/model/domains/web_ports.ts";
import type { View } from "@/src/model/view.ts";
import { recordProtection } from "@/src/core/control/protections.ts";
import { dashboardClaim } from "../model/served_domains.ts";
import { ensureProxy } from "./domains.ts";

/**
 * Makes all managers serve the dashboard. Omitted settings stay; an empty domain removes it.
 * @throws FleetError invalid, conflict
 */
export function enableDashboard(
  context: ControlContext,
  args: ControlArgs<"dashboard.enable">,
): null {
  const { tx } = context;
  const { Domain: before, Allow = [], ...kept } = dashboardOf(tx) ?? { Port: DASHBOARD_PORT };
  const { port: Port = kept.Port, domain = before && [before, ...Allow].join(",allow=") } = args;
  const problem = portProblem(tx, Port);
  if (problem) {
    throw new FleetError("invalid", `port ${Port} ${problem}: choose another one with --port`);
  }
  const Dashboard = { ...kept, Port, ...(domain ? freeDomain(tx, domain) : {}) };
  if (domain) ensureProxy(context, {}, "");
  const cluster = findCluster(tx);
  tx.update("cluster", { ...cluster, Web: { ...cluster.Web, Dashboard } });
  recordProtection(tx, dashboardClaim(tx));
  return null;
}

function portProblem(view: View, port: number): string | undefined {
  if (port < 1 || port > 65535) return "is not from 1 to 65535";
  if (WEB_PORTS.includes(port)) return "is for domains (--domain)";
  if (port >= FREE_PORTS.first && port <= FREE_PORTS.last) {
    return "is in the range that services get";
  }
  for (const { ManagerAddr } of view.all("node")) {
    if (ManagerAddr && parseHostPort(ManagerAddr, 0).port === port) return "is the managers' own";
  }
  for (const { Spec, Endpoint } of view.all("service")) {
    if (hasPort(Endpoint?.Ports, "tcp", port)) return `is published by service ${Spec.Name}`;
  }
  return undefined;
}

function freeDomain(view: View, domain: string): { Domain: string; Allow?: readonly string[] } {
  if (!/^[^,/:]*(,allow=[^,]*)*$/.test(domain)) {
    throw new FleetError(
      "invalid",
      `the dashboard's domain takes only a name and allow=, as in fleet.example.com,allow=private`,
    );
  }
  const { Host: host, Allow } = parseDomain(domain);
  if (host.startsWith("*.")) {
    throw new FleetError("invalid", `the dashboard needs one name, such as fleet${host.slice(1)}`);
  }
  for (const { Spec, Domains } of view.all("service")) {
    if (!Domains?.some(({ Host }) => Host === host)) continue;
    throw new FleetError(
      "conflict",
      `${host} leads to service ${Spec.Name} already: give the dashboard a name of its own`,
    );
  }
  return { Domain: host, ...(Allow && { Allow }) };
}

export function disableDashboard({ tx }: ControlContext): null {
  const cluster = findCluster(tx);
  const { Dashboard, ...Web } = cluster.Web ?? {};
  if (Dashboard) tx.update("cluster", { ...cluster, Web });
  return null;
}

/** Stores a manager's certificate, and forgets the certificates of former managers. */
export function certifyDashboard(
  { tx }: ControlContext,
  { nodeId, certificate }: ControlArgs<"dashboard.certify">,
): null {
  const cluster = findCluster(tx);
  const dashboard = dashboardOf(tx);
  if (!dashboard) return null;
  const Certificates = Object.fromEntries(
    Object.entries({ ...dashboard.Certificates, [nodeId]: certificate })
      .filter(([id]) => tx.get("node", id)?.Role === "manager"),
  );
  tx.update("cluster", {
    ...cluster,
    Web: { ...cluster.Web, Dashboard: { ...dashboard, Certificates } },
  });
  return null;
}

/** The managers whose certificate is missing, due for renewal, or for another address. */
export function uncertifiedManagers(
  view: View,
  nowMs: number,
): { nodeId: string; names: string[] }[] {
  const dashboard = dashboardOf(view);
  if (!dashboard) return [];
  return [...view.all("node")].flatMap((node) => {
    if (node.Role !== "manager" || !managerHost(node)) return [];
    // The loopback names are for ssh -L.
    const names = [...new Set([managerHost(node), "localhost", "127.0.0.1"])];
    const { Names, RenewAt } = dashboard.Certificates?.[node.ID] ?? {};
    return isSameJson(Names, names) && timeMs(RenewAt) > nowMs ? [] : [{ nodeId: node.ID, names }];
  }).sort((a, b) => a.nodeId < b.nodeId ? -1 : 1);
}
