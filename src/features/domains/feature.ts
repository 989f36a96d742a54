import type { Feature } from "@/src/features/feature.ts";
import { Certificate } from "./model/certificate.ts";
import { methods } from "./core/methods.ts";
import { makeRoom, settleDomains } from "./core/domains.ts";
import { addWeb, webReach } from "./core/web_assignments.ts";
import { addReceiver, receiverReach } from "./core/receiver_assignments.ts";
import { OwnProxy } from "./proxy.wiring.ts";
import { domainTools } from "./tools.wiring.ts";
import { startDomains } from "./leader/leader_domains.ts";
import { PortWatch } from "./leader/port_watch.ts";
import { problems } from "./core/problems.ts";
import { domainRoutes } from "./routes/domains.ts";
import { checkDomains, checkTakeOver } from "./core/rights.ts";
import { dashboardRoutes } from "./routes/dashboard.ts";
import { checkEntrances } from "./routes/served.ts";
import { watchAccess } from "./enforced_access.handlers.ts";
import { protectionMigrations } from "./core/migrations.ts";

export const domains: Feature<OwnProxy> = {
  name: "domains",
  problems,
  tables: { certificate: Certificate },
  methods,
  routes: [...domainRoutes, ...dashboardRoutes],
  audited: { certificate: "name", domain: "name", web: "cluster", dashboard: "cluster" },
  makeRoom,
  settle: settleDomains,
  migrations: protectionMigrations,
  assign: (set, view, tasks) => {
    addWeb(set, view, tasks);
    addReceiver(set, view);
  },
  reach: (view, change) => [...webReach(view, change), ...receiverReach(view, change)],
  open: (host) => new OwnProxy(host),
  ports: (own) => ({ beginProxy: (place) => own.begin(place) }),
  nodeCalls: (own) => own.calls(),
  lead: (leader) => {
    startDomains(leader.group, { ...leader, tools: domainTools });
    leader.group.go("ports of domains", (signal) => new PortWatch(leader).run(signal));
  },
  watchAccess,
  checkEntrances,
  specChecks: [checkDomains, checkTakeOver],
};
