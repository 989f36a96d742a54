/**
 * Decides which logins and allowed addresses a domain has. Labels set and replace them. Where the
 * labels say nothing, the table `protection` decides, so leaving something out opens nothing.
 */
import { defined } from "../../base/records.ts";
import { ownLabel } from "../labels/own_labels.ts";
import { EVERYBODY } from "../networks/address_lists.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import type { View } from "../view.ts";
import { type Domain, domainName, isBelowWildcard, servingDomain } from "./domain.ts";
import { type Holder, holderKey, type Protection, type Restrictions } from "./protection.ts";
import { rowsOfHolder, rowsOfHost } from "./protection_rows.ts";
import { LOGINS_LABEL } from "./service_domains.ts";

/** The domains of a service or of the dashboard, as its labels or settings have them. */
export interface Claim extends Holder {
  readonly domains: readonly Domain[];
  /** An empty list of logins removes them by name. */
  readonly removesLogins?: boolean;
}

export interface ProtectedDomain extends Domain {
  /** The protection that no label names. */
  readonly kept: Restrictions;
  /** Set for a protected name that the labels lack. This wider domain would serve its pages. */
  readonly within?: Domain;
}

export const claimOf = ({ Name = "", Labels }: ServiceSpec, domains: readonly Domain[]): Claim => ({
  Stack: Labels?.["com.docker.stack.namespace"] ?? "",
  Service: Name,
  domains,
  removesLogins: ownLabel(Labels, LOGINS_LABEL)?.trim() === "",
});

/** The claim's domains with all their protection, and then the protected names within them. */
export function protectedDomains(view: View, claim: Claim): ProtectedDomain[] {
  if (claim.domains.length === 0) return [];
  const past = pastOf(view, claim);
  const keptOf = new Map(claim.domains.map((domain) => [domain, keptFor(domain, claim, past)]));
  // An app can read one path as another, so a login covers all paths that it has on a host.
  const loginsByHost = new Map(
    [...keptOf].filter(([, kept]) => kept.Logins).map(([{ Host }, kept]) => [Host, kept.Logins]),
  );
  const named = [...keptOf].map(([domain, own]): ProtectedDomain => {
    const Logins = domain.Logins ? undefined : own.Logins ?? loginsByHost.get(domain.Host);
    const kept = { ...own, ...defined({ Logins }) };
    return { ...domain, ...kept, kept };
  });
  return [...named, ...namesWithin(named, claim, past)];
}

/** The rows from which a claim's domains get protection. */
interface Past {
  /** The holder's names at its last change. */
  readonly own: readonly Protection[];
  /** The names that it had before those. */
  readonly former: readonly Protection[];
  /** The names that other holders have left to it, as when an app or a service is renamed. */
  readonly taken: readonly Protection[];
  /** For each new name: the wider name of another holder that has got its requests so far. */
  readonly wider: ReadonlyMap<Domain, Protection>;
}

function pastOf(view: View, claim: Claim): Past {
  const rows = rowsOfHolder(view, claim);
  const own = rows.filter(({ IsFormer }) => !IsFormer);
  const ownHosts = new Set(own.map(({ Host }) => Host));
  const newHosts = new Set(claim.domains.map(({ Host }) => Host).filter((h) => !ownHosts.has(h)));
  const isLeft = (row: Protection): boolean => !isInUse(view, row);
  const ofSameName = claim.domains.flatMap((one) => view.get("protection", domainName(one)) ?? []);
  const ofNewHosts = [...newHosts].flatMap((host) => rowsOfHost(view, host)).filter(isLeft);
  const belowWildcards = ofNewHosts.filter(({ Host }) => Host.startsWith("*."))
    .flatMap((wide) =>
      rowsOfHolder(view, wide).filter((row) => isBelowWildcard(row.Host, wide.Host))
    )
    .filter(isLeft);
  const taken = [...new Set([...ofSameName, ...ofNewHosts, ...belowWildcards])]
    .filter((row) => holderKey(row) !== holderKey(claim));
  const former = rows.filter(({ IsFormer }) => IsFormer);
  return { own, former, taken, wider: widerNames(view, claim) };
}

function widerNames(view: View, claim: Claim): Map<Domain, Protection> {
  const found = new Map<Domain, Protection>();
  for (const domain of claim.domains) {
    if (!domain.Path || domain.To || view.get("protection", domainName(domain))) continue;
    const served = rowsOfHost(view, domain.Host).filter((row) => isInUse(view, row));
    const row = servingDomain(served, domain);
    if (row && holderKey(row) !== holderKey(claim)) found.set(domain, row);
  }
  return found;
}

/** Whether the row's holder still serves its name. */
function isInUse(view: View, row: Protection): boolean {
  const domains = view.byName("service", row.Service)?.Domains ?? [];
  return !row.IsFormer && servingDomain(domains, row) !== undefined;
}

/**
 * The earlier names that a domain continues, as one list for each host. The first list with
 * protection decides. A new host leads to the same pages as the holder's other hosts.
 */
function predecessors({ Host, To }: Domain, { own, former, taken }: Past): Protection[][] {
  const isOnHost = (row: Protection): boolean => row.Host === Host;
  const onHost = [...own, ...taken].filter(isOnHost);
  if (own.some(isOnHost)) return [[...onHost, ...former.filter(isOnHost)]];
  // A redirect has no pages.
  const others = To ? [] : onHost.length > 0 ? own : [...own, ...taken];
  return [onHost, ...Map.groupBy(others, (row) => row.Host).values(), former.filter(isOnHost)];
}

/** The protection of the domain's predecessors, of each kind that its labels do not name. */
function keptFor(domain: Domain, claim: Claim, past: Past): Restrictions {
  const hosts = predecessors(domain, past);
  const inherited = (kind: keyof Restrictions): readonly string[] | undefined => {
    if (domain[kind]) return undefined;
    const source = hosts.map((rows) => sourceAmong(rows, domain, kind))
      .find((row) => row?.[kind] && (row.ID === domainName(domain) || !isNamed(row, kind, claim)));
    return source?.[kind] ?? past.wider.get(domain)?.[kind];
  };
  const Logins = claim.removesLogins ? undefined : inherited("Logins");
  return defined({ Logins, Allow: inherited("Allow") });
}

/** The row that has served the domain's path. A path that none has served counts as the whole host. */
function sourceAmong(
  rows: readonly Protection[],
  domain: Domain,
  kind: keyof Restrictions,
): Protection | undefined {
  const [first] = rows;
  if (!first) return undefined;
  const serving = servingDomain(rows, { ...domain, Host: first.Host });
  return serving ?? (rows.every((row) => row[kind]) ? first : undefined);
}

/**
 * Whether the labels still name this protection of the row, also under a new host. Their author
 * then knows of it, and means a new name without it to be open.
 */
function isNamed(row: Protection, kind: keyof Restrictions, { domains }: Claim): boolean {
  return domains.some((domain) =>
    domain[kind] && domain.Path === row.Path &&
    (domain.Host === row.Host || domain[kind].join() === row[kind]?.join())
  );
}

/**
 * The protected names that the labels lack, although a wider domain serves their pages. If
 * `a.com/admin` was restricted and the labels have only `a.com`, that path stays restricted.
 */
function namesWithin(
  named: readonly ProtectedDomain[],
  claim: Claim,
  past: Past,
): ProtectedDomain[] {
  const found = new Map<string, ProtectedDomain>();
  for (const row of [...past.own, ...past.taken, ...past.former, ...movedPaths(claim, past)]) {
    const name = domainName(row);
    const wider = servingDomain(named, row);
    if (!wider || wider.To || domainName(wider) === name || found.has(name)) continue;
    const Logins = wider.Logins || claim.removesLogins ? undefined : row.Logins;
    const kept = defined({ Logins, Allow: row.Allow });
    if (!kept.Logins && !kept.Allow) continue;
    const { Path: _path, Strip: _strip, ...settings } = wider;
    const place = { Host: row.Host, ...defined({ Path: row.Path }) };
    found.set(name, { ...settings, ...place, ...kept, kept, within: wider });
  }
  return [...found.values()];
}

/** The restricted paths of the holder's other hosts, as paths of each new host. */
function movedPaths(claim: Claim, { own, taken }: Past): Protection[] {
  const earlier = [...own, ...taken];
  const knownHosts = new Set(earlier.map(({ Host }) => Host));
  const newHosts = new Set(claim.domains.map(({ Host }) => Host).filter((h) => !knownHosts.has(h)));
  const paths = earlier.filter((row) =>
    row.Path !== undefined && row.Allow && !isNamed(row, "Allow", claim)
  );
  return [...newHosts].flatMap((Host) => paths.map((row) => ({ ...row, Host })));
}

/** What a row stores of a domain. A name within a wider domain stores only its own protection. */
export function restrictionsOf(
  domain: Domain & Partial<ProtectedDomain>,
): Restrictions & Pick<Protection, "IsOpened"> {
  const { Logins, Allow } = domain.within ? domain.kept ?? {} : domain;
  return Allow?.includes(EVERYBODY)
    ? { ...defined({ Logins }), IsOpened: true }
    : defined({ Logins, Allow });
}
