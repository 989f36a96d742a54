/**
 * Keeps a service's protection over deployments. A compose file can remove it in two ways: it
 * leaves out what an earlier file has declared, or it asks for open access with an empty list of
 * logins or `allow=everybody`.
 */
import { domainName, parseDomain } from "@/src/model/domains/domain.ts";
import { ownLabel, withOwnLabel } from "@/src/model/labels/own_labels.ts";
import { DOMAIN_LABEL, LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { type LastRoutes, lastRoutes } from "./carryover.ts";
import { isRestricted, undeclaredDomains, withDomainProtection } from "./kept_domains.ts";
import { hasGuards, replacedCaddyLogins, withGuards } from "./kept_guards.ts";
import { domainsOf, hasRoutes, type Protected } from "./routing.ts";

/** Whether the service has any login, list of allowed addresses or guard. */
export const isProtected = (spec: ServiceSpec): boolean =>
  undeclaredDomains(spec, []).some(isRestricted) || hasGuards(spec);

/**
 * Whether `spec` has protection that the service's files (`declared`) lack. `withGuards` returns a
 * note exactly if the files lack a guard.
 */
export const exceedsFile = (spec: ServiceSpec, declared: readonly ServiceSpec[]): boolean =>
  undeclaredDomains(spec, declared).some(isRestricted) ||
  withGuards(declared[0] ?? {}, spec, declared).notes.length > 0;

/** What the stack's earlier compose files have declared, and the new file may therefore remove. */
export interface EarlierFile {
  /** The services of the files that the new one continues. A name can occur several times. */
  readonly services: readonly ServiceSpec[];
  /** A rollback keeps what newer files have declared, because its own file could not know that. */
  readonly isRollback: boolean;
}

/**
 * The specs with the protection that the stack has now, or had before its services were removed.
 * @param earlier undefined if the specs come from a checkpoint or a backup, and not from a file
 */
export function withProtection(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  earlier?: EarlierFile,
): Protected[] {
  // A "source" is the last spec with domains of a protected service, which may be removed by now.
  const sources = [...lastRoutes(view, stack).values()].filter(({ spec }) => isProtected(spec));
  if (sources.length === 0) return specs.map(unchanged);
  const served = new Set(specs.flatMap(domainsOf).map(domainName));
  const sourcesByName = Map.groupBy(sources, ({ spec }) => spec.Name);
  const sourceByDomain = new Map(
    sources.flatMap((source) =>
      domainsOf(source.spec).map((domain) => [domainName(domain), source])
    ),
  );
  return specs.map((spec) => {
    // A service gets its own last protection, and that of the last owner of each of its domains.
    const ofSameName = sourcesByName.get(spec.Name) ?? [];
    const inherited = domainsOf(spec)
      .flatMap((domain) => sourceByDomain.get(domainName(domain)) ?? []);
    let result = unchanged(spec);
    for (const source of new Set([...ofSameName, ...inherited])) {
      const next = protect(result.spec, source, { earlier, served });
      result = { spec: next.spec, notes: [...result.notes, ...next.notes] };
    }
    return result;
  });
}

/**
 * Gives the spec of Docker's client the login that its service has now, or had before its removal.
 * No earlier file is known, so every login stays until a spec has an empty list of logins.
 */
export function withLastLogin(view: View, spec: ServiceSpec): Protected {
  const stack = spec.Labels?.["com.docker.stack.namespace"];
  if (stack === undefined || !hasRoutes(spec)) return unchanged(spec);
  const names = new Set(domainsOf(spec).map(domainName));
  const sources = [...lastRoutes(view, stack).values()]
    .filter((source) => ownLabel(source.spec.Labels, LOGINS_LABEL));
  const source = sources.find((source) => source.spec.Name === spec.Name) ??
    sources.find((source) => domainsOf(source.spec).some((one) => names.has(domainName(one))));
  if (!source) return unchanged(spec);
  const withDomains = withLastDomains(spec, source, [], { earlier: undefined, served: names });
  const logins = domainsOf(source.spec).map(({ Allow: _, ...domain }) => domain);
  const kept = withDomainProtection(withDomains.spec, logins);
  return { spec: kept.spec, notes: [...withDomains.notes, ...kept.notes] };
}

const unchanged = (spec: ServiceSpec): Protected => ({ spec, notes: [] });

interface Context {
  readonly earlier: EarlierFile | undefined;
  /** The names of the domains in all new specs. */
  readonly served: ReadonlySet<string>;
}

/** Gives `spec` the protection of `source`, except what the earlier files have declared. */
function protect(spec: ServiceSpec, source: LastRoutes, context: Context): Protected {
  const { earlier } = context;
  const written = earlier?.services.filter(({ Name }) => Name === source.spec.Name) ?? [];
  // A new file may remove all that earlier files have declared. A rollback may remove only the
  // logins for Caddy that its own file replaces.
  const removable = earlier?.isRollback
    ? written.map((newer) => replacedCaddyLogins(spec, newer))
    : written;
  const domains = undeclaredDomains(source.spec, removable);
  // The spec gets the label with the domains, then their logins and addresses, then the guards.
  const withDomains = domains.some(isRestricted)
    ? withLastDomains(spec, source, written, context)
    : unchanged(spec);
  const restricted = withDomainProtection(withDomains.spec, domains);
  const guarded = withGuards(restricted.spec, source.spec, removable);
  return {
    spec: guarded.spec,
    notes: [...withDomains.notes, ...restricted.notes, ...guarded.notes],
  };
}

/**
 * Gives a spec without fleet's own domain label the label of `source`, because a login needs it.
 * This happens in two cases: somebody has added the label by hand, or the spec's labels for Traefik
 * would serve the app without protection.
 * @param written the service as the earlier files have it
 */
function withLastDomains(
  spec: ServiceSpec,
  source: LastRoutes,
  written: readonly ServiceSpec[],
  { earlier, served }: Context,
): Protected {
  const lastLabel = ownLabel(source.spec.Labels, DOMAIN_LABEL);
  if (!lastLabel || ownLabel(spec.Labels, DOMAIN_LABEL) !== undefined) return unchanged(spec);
  // The spec lacks fleet's own label, so any domains come from its labels for Traefik.
  const traefikDomains = domainsOf(spec);
  const wouldOpen = traefikDomains.some((domain) => !isRestricted(domain));
  const wasInFile = written.some(({ Labels }) => ownLabel(Labels, DOMAIN_LABEL));
  // `isWithdrawn` says that somebody has taken these domains from the service, so they stay away.
  const isByHand = earlier !== undefined && !source.isWithdrawn && !wasInFile;
  if (!wouldOpen && !isByHand) return unchanged(spec);
  // A domain that the file gives to another service goes to that service.
  const entries = lastLabel.split(/\s+/).filter(Boolean).filter((entry) => {
    const name = domainName(parseDomain(entry));
    return !served.has(name) || traefikDomains.some((domain) => domainName(domain) === name);
  });
  if (entries.length === 0) return unchanged(spec);
  return {
    spec: { ...spec, Labels: withOwnLabel(spec.Labels, DOMAIN_LABEL, entries.join(" ")) },
    notes: [
      `service ${spec.Name} keeps its protected domains, which the file lacks: write them under x-domains, or remove them with fleet service update --domain '' ${spec.Name}`,
    ],
  };
}
