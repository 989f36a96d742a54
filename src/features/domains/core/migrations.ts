/** Fills the table `protection` from what format 7 has in services, carryovers and the cluster. */
import type { Migration } from "@/src/core/control/migrations.ts";
import { putProtection } from "@/src/core/control/protections.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { type Claim, claimOf, restrictionsOf } from "@/src/model/domains/protected_domains.ts";
import { domainsIfValid, domainsIn } from "@/src/model/domains/service_domains.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import { dashboardClaim } from "../model/served_domains.ts";

/** The names in use come first, so that they win over those of removed services. */
export const protectionMigrations: readonly Migration[] = [
  {
    to: 8,
    table: "service",
    convert: (tx, { Spec, Domains = [] }) => addNames(tx, claimOf(Spec, Domains)),
  },
  // The cluster's record also loses `Web.LeftOpen`, which its schema no longer reads.
  { to: 8, table: "cluster", convert: (tx) => addNames(tx, dashboardClaim(tx)) },
  {
    to: 8,
    table: "carryover",
    convert(tx, row) {
      const TaskTemplate = { ContainerSpec: { Labels: row.ContainerLabels } };
      const spec = { Name: row.ID, Labels: row.Labels, TaskTemplate };
      const domains = domainsIfValid(() => domainsIn(spec, { traefik: true }));
      addNames(tx, { Stack: row.Stack, Service: row.ID, domains });
    },
  },
];

function addNames(tx: Transaction, { Stack, Service, domains }: Claim): void {
  for (const domain of domains) {
    if (tx.get("protection", domainName(domain))) continue;
    const { Host, Path } = domain;
    putProtection(tx, { Host, ...(Path && { Path }), Stack, Service, ...restrictionsOf(domain) });
  }
}
