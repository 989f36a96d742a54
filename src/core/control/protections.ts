/** Writes the table `protection`. */
import { FleetError } from "../../base/errors.ts";
import { defined } from "../../base/records.ts";
import { isSameJson } from "../../base/same_json.ts";
import { domainName, MAX_DOMAINS, servingDomain } from "../../model/domains/domain.ts";
import {
  type Claim,
  type ProtectedDomain,
  protectedDomains,
  restrictionsOf,
} from "../../model/domains/protected_domains.ts";
import { isRestricted, type ProtectedName, withoutMeta } from "../../model/domains/protection.ts";
import { rowsOfHolder } from "../../model/domains/protection_rows.ts";
import type { Transaction } from "../store/transaction.ts";

const MAX_ROWS = 20_000;
/** A service's own domains, and as many protected names within them. */
const MAX_NAMES = 2 * MAX_DOMAINS;

/**
 * Stores the protection of a holder's new domains, and returns them with it. A holder without
 * domains keeps its rows as they are, so that its next domain gets their protection.
 * @throws FleetError invalid, conflict if there are too many protected names
 */
export function recordProtection(tx: Transaction, claim: Claim): ProtectedDomain[] {
  const domains = protectedDomains(tx, claim);
  if (domains.length === 0) return domains;
  const { Stack, Service } = claim;
  if (domains.length > MAX_NAMES) {
    throw new FleetError(
      "invalid",
      `${Service} would have more than ${MAX_NAMES} names with its protected paths: remove some with fleet domain unprotect`,
    );
  }
  const names = new Set(domains.map(domainName));
  const pages = domains.filter(({ To }) => To === undefined);
  for (const row of rowsOfHolder(tx, claim)) {
    if (names.has(row.ID)) continue;
    // A wider domain that serves the name has all its protection, or the name would be in `names`.
    if (!isRestricted(row) || servingDomain(pages, row)) tx.remove("protection", row.ID);
    else if (!row.IsFormer) tx.update("protection", { ...row, IsFormer: true });
  }
  for (const domain of domains) {
    const { Host, Path } = domain;
    putProtection(tx, { Host, ...(Path && { Path }), Stack, Service, ...restrictionsOf(domain) });
  }
  return domains;
}

/** Adds protection from a backup or an older record. Today's protection and holder win. */
export function addProtection(tx: Transaction, earlier: ProtectedName): void {
  const row = tx.get("protection", domainName(earlier));
  if (!row) return putProtection(tx, earlier);
  if (row.Stack !== earlier.Stack) return;
  const { Logins, Allow } = earlier;
  putProtection(tx, { ...defined({ Logins, Allow }), ...withoutMeta(row) });
}

export function putProtection(tx: Transaction, name: ProtectedName): void {
  const row = tx.get("protection", domainName(name));
  if (!row) {
    makeRoomForRow(tx);
    tx.create("protection", { ID: domainName(name), ...name });
  } else if (!isSameJson(withoutMeta(row), name)) {
    const { ID, Version, CreatedAt, UpdatedAt } = row;
    tx.update("protection", { ID, Version, CreatedAt, UpdatedAt, ...name });
  }
}

/** A full table forgets the oldest open name of a removed service, and never a protected one. */
function makeRoomForRow(tx: Transaction): void {
  if (tx.count("protection") < MAX_ROWS) return;
  const [oldest] = [...tx.all("protection")]
    .filter((row) => !isRestricted(row) && !tx.byName("service", row.Service))
    .sort((a, b) => a.Version.Index - b.Version.Index || (a.ID < b.ID ? -1 : 1));
  if (oldest) return tx.remove("protection", oldest.ID);
  throw new FleetError(
    "conflict",
    `the cluster has ${MAX_ROWS} domains: remove the unused ones in fleet domain ls with fleet domain unprotect`,
  );
}
