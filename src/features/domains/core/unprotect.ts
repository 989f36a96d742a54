/** `fleet domain unprotect`: ends the protection of a name that no label names. */
import { FleetError } from "@/src/base/errors.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { putProtection } from "@/src/core/control/protections.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { coversStack } from "@/src/model/access/person.ts";
import { covers, type Domain, domainName } from "@/src/model/domains/domain.ts";
import { restrictionsOf } from "@/src/model/domains/protected_domains.ts";
import {
  isRestricted,
  type Protection,
  type Restrictions,
  withoutMeta,
} from "@/src/model/domains/protection.ts";
import { rowsOfHolder } from "@/src/model/domains/protection_rows.ts";
import { DOMAIN_LABEL, LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import type { View } from "@/src/model/view.ts";
import { protectionText } from "../model/kept_protection.ts";
import { dashboardClaim } from "../model/served_domains.ts";

/**
 * The name keeps only what its labels name. A login covers all paths below a name, so it ends
 * there too.
 * @throws FleetError not-found, also for the name of another's stack; conflict if the labels name all
 */
export function unprotect(
  { tx }: ControlContext,
  { name, deployer }: ControlArgs<"domain.unprotect">,
): null {
  const row = tx.get("protection", name);
  // The dashboard's name is for administrators.
  const isPermitted = !deployer || row?.Service && coversStack(deployer, row.Stack);
  if (!row || !isRestricted(row) || !isPermitted) {
    const whose = deployer ? " in your stacks" : "";
    throw new FleetError(
      "not-found",
      `${name} is no domain with a login or allow=${whose}: see fleet domain ls`,
    );
  }
  const written = writtenDomain(tx, row);
  const labelled = written ? restrictionsOf(written) : {};
  const { Logins: _logins, Allow: _allow, ...open } = withoutMeta(row);
  if (isSameJson({ ...open, ...labelled }, withoutMeta(row))) {
    throw namedByLabels(tx, row, labelled);
  }
  if (written) putProtection(tx, { ...open, ...labelled });
  else tx.remove("protection", name);
  removeLoginsBelow(tx, row);
  return null;
}

/** The row's name as the labels of its holder have it, if they do. */
function writtenDomain(view: View, { ID, Service }: Protection): Domain | undefined {
  const domains = Service ? view.byName("service", Service)?.Domains : dashboardClaim(view).domains;
  return domains?.find((domain) => domainName(domain) === ID);
}

function removeLoginsBelow(tx: Transaction, name: Protection): void {
  for (const row of rowsOfHolder(tx, name)) {
    if (row.Host !== name.Host || !covers(name, row) || writtenDomain(tx, row)?.Logins) continue;
    const { Logins: _, ...rest } = withoutMeta(row);
    putProtection(tx, rest);
  }
}

function namedByLabels(view: View, row: Protection, labelled: Restrictions): FleetError {
  const source = row.Service ? `the labels of ${row.Service}` : "the dashboard's settings";
  const wayOut = removalOf(view, row, labelled);
  return new FleetError(
    "conflict",
    `${row.ID} gets ${protectionText(labelled)} from ${source}: ${wayOut}`,
  );
}

function removalOf(view: View, { ID, Service }: Protection, { Logins }: Restrictions): string {
  if (!Service) return `type fleet ui enable --domain ${ID},allow=everybody`;
  const hasOwnLabel = ownLabel(view.byName("service", Service)?.Spec.Labels, DOMAIN_LABEL);
  if (!hasOwnLabel) return "delete that middleware of Traefik, deploy, and repeat this command";
  return Logins
    ? `write ${LOGINS_LABEL}: "" in its file, or type fleet service update --domain-login '' ${Service}`
    : "write allow=everybody in its place";
}
