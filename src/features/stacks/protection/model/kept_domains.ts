/** Keeps the logins and allowed addresses of a service's domains, where a new spec names none. */
import { EVERYBODY } from "@/src/model/networks/address_lists.ts";
import { type Domain, domainName, parseDomain } from "@/src/model/domains/domain.ts";
import { ownLabel, withOwnLabel } from "@/src/model/labels/own_labels.ts";
import { DOMAIN_LABEL, LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { domainsOf, type Protected } from "./routing.ts";

const loginsOf = (domains: readonly Domain[]): string =>
  domains.find(({ Logins }) => Logins)?.Logins?.join(" ") ?? "";

/**
 * The domains of `current`, with only the protection that was given by hand.
 * @param declared the service as its earlier compose files have it; their protection is left out
 */
export function undeclaredDomains(
  current: ServiceSpec,
  declared: readonly ServiceSpec[],
): Domain[] {
  const declaredDomains = declared.map(domainsOf);
  const domains = domainsOf(current);
  const areLoginsDeclared = declaredDomains.map(loginsOf).includes(loginsOf(domains));
  return domains.map((domain) => {
    const { Logins, Allow, ...open } = domain;
    const keepsLogins = Logins && !areLoginsDeclared;
    // `allow=everybody` is no protection.
    const keepsAllow = Allow && !Allow.includes(EVERYBODY) &&
      !declaredDomains.flat().some((other) => hasSameAddresses(other, domain));
    return { ...open, ...(keepsLogins && { Logins }), ...(keepsAllow && { Allow }) };
  });
}

const hasSameAddresses = (a: Domain, b: Domain): boolean =>
  domainName(a) === domainName(b) && a.Allow?.join() === b.Allow?.join();

export const isRestricted = ({ Logins, Allow }: Domain): boolean => Boolean(Logins ?? Allow);

/** Gives the domains in fleet's own label the protection of the domains `earlier`. */
export function withDomainProtection(spec: ServiceSpec, earlier: readonly Domain[]): Protected {
  const entries = ownLabel(spec.Labels, DOMAIN_LABEL)?.split(/\s+/).filter(Boolean);
  // The deployment itself refuses labels that are invalid.
  if (!entries || domainsOf(spec).length === 0) return { spec, notes: [] };
  const newEntries = [
    ...entries.map((entry) => withInheritedAllow(entry, earlier)),
    ...restrictedPaths(entries, earlier),
  ];
  const changed = newEntries.filter((entry) => !entries.includes(entry));
  const notes = changed.map((entry) => allowNote(spec, parseDomain(entry)));
  let Labels = spec.Labels ?? {};
  if (changed.length > 0) Labels = withOwnLabel(Labels, DOMAIN_LABEL, newEntries.join(" "));
  // A label with an empty list of logins opens the service on purpose, so only a missing one is
  // filled in.
  const logins = loginsOf(earlier);
  if (logins && ownLabel(Labels, LOGINS_LABEL) === undefined) {
    Labels = withOwnLabel(Labels, LOGINS_LABEL, logins);
    notes.push(loginNote(spec));
  }
  return { spec: { ...spec, Labels }, notes };
}

const loginNote = ({ Name }: ServiceSpec): string =>
  `service ${Name} keeps its login, which the file lacks: write it as ${LOGINS_LABEL} under deploy.labels, or remove it with fleet service update --domain-login '' ${Name}`;

function allowNote({ Name }: ServiceSpec, domain: Domain): string {
  const options = allowOptions(domain).join(",");
  const name = domainName(domain);
  return `service ${Name} keeps ${options} for ${name}, which the file lacks: write it there, or open it with allow=${EVERYBODY}`;
}

const allowOptions = ({ Allow = [] }: Domain): string[] => Allow.map((range) => `allow=${range}`);

/** Whether the path of `inner` is the path of `outer`, or is below it. */
const covers = (outer: Domain, inner: Domain): boolean =>
  `${inner.Path ?? ""}/`.startsWith(`${outer.Path ?? ""}/`);

/** Among the domains of one host, the one that gets the requests for the path of `domain`. */
const nearest = (domains: readonly Domain[], domain: Domain): Domain | undefined =>
  domains.filter((other) => covers(other, domain))
    .sort((a, b) => (b.Path?.length ?? 0) - (a.Path?.length ?? 0))[0];

/**
 * The earlier domains that a domain continues, grouped by host. A known host continues itself. A
 * new host leads to the same pages as the earlier hosts, so it continues all of them. Redirects
 * (`To`) serve no pages.
 */
function predecessors({ Host }: Domain, earlier: readonly Domain[]): Domain[][] {
  const byHost = Map.groupBy(earlier.filter(({ To }) => !To), (domain) => domain.Host);
  return byHost.has(Host) ? [byHost.get(Host)!] : [...byHost.values()];
}

/**
 * Adds the earlier addresses to an entry that has none, if all its predecessors were restricted.
 */
function withInheritedAllow(entry: string, earlier: readonly Domain[]): string {
  const domain = parseDomain(entry);
  if (domain.Allow || domain.To) return entry;
  const sources = predecessors(domain, earlier).map((ofHost) => sourceOfAllow(ofHost, domain));
  const wasRestricted = sources.length > 0 && sources.every((source) => source?.Allow);
  return wasRestricted ? [entry, ...allowOptions(sources[0]!)].join(",") : entry;
}

/**
 * The earlier domain whose allowed addresses count for the path of `domain`: the one that has
 * served this path. If none has, the path counts as restricted only if its whole host was, and
 * otherwise the result is undefined.
 */
function sourceOfAllow(ofHost: readonly Domain[], domain: Domain): Domain | undefined {
  const serving = nearest(ofHost, domain);
  if (serving) return serving;
  return ofHost.every(({ Allow }) => Allow) ? ofHost[0] : undefined;
}

/**
 * Additional entries for the restricted paths that a wider entry among `entries` would open. For
 * example, if `a.com/admin` was restricted and the new spec has only `a.com`, that path gets an
 * entry of its own again.
 */
function restrictedPaths(entries: readonly string[], earlier: readonly Domain[]): string[] {
  const domains = entries.map((entry) => parseDomain(entry));
  const added = new Map<string, string>();
  for (const ofHost of Map.groupBy(domains, ({ Host }) => Host).values()) {
    for (const old of predecessors(ofHost[0]!, earlier).flat()) {
      if (!old.Allow) continue;
      const wider = nearest(ofHost, old);
      // Nothing opens if no entry serves the path, or only a redirect does. An entry for exactly
      // this path gets its addresses from `withInheritedAllow`.
      if (!wider || wider.To || wider.Path === old.Path) continue;
      const name = domainName({ ...old, Host: wider.Host });
      const widerEntry = entries[domains.indexOf(wider)]!;
      added.set(name, narrowedEntry(widerEntry, name, old));
    }
  }
  return [...added.values()];
}

/**
 * An entry for `name` with the port and the options of `widerEntry`, and the addresses of `old`.
 */
function narrowedEntry(widerEntry: string, name: string, old: Domain): string {
  const [address = "", ...options] = widerEntry.split(",");
  const port = /:\d+/.exec(address)?.[0] ?? "";
  // `strip` removes the entry's path from requests, so it follows the old entry for that path.
  const shared = options.filter((option) => option !== "strip" && !option.startsWith("allow="));
  const strip = old.Strip ? ["strip"] : [];
  return [name + port, ...shared, ...strip, ...allowOptions(old)].join(",");
}
