/** The domains of the whole cluster with their protection, for the proxies, lists and warnings. */
import { dashboardOf } from "@/src/model/cluster/dashboard.ts";
import { type Domain, domainName } from "@/src/model/domains/domain.ts";
import {
  type Claim,
  claimOf,
  type ProtectedDomain,
  protectedDomains,
} from "@/src/model/domains/protected_domains.ts";
import { DASHBOARD_HOLDER, type Restrictions } from "@/src/model/domains/protection.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";

export interface ServiceDomains {
  readonly service: Service;
  readonly domains: readonly ProtectedDomain[];
}

export const domainsOfService = (view: View, { Spec, Domains = [] }: Service): ProtectedDomain[] =>
  protectedDomains(view, claimOf(Spec, Domains));

/** The services with domains, by their ids. Each name occurs once: a label wins over a kept name. */
export function domainsByService(view: View): ServiceDomains[] {
  const services = [...view.all("service")].filter(({ Domains }) => Domains)
    .sort((a, b) => a.ID < b.ID ? -1 : 1);
  const taken = new Set(services.flatMap(({ Domains = [] }) => Domains.map(domainName)));
  const dashboardHost = dashboardOf(view)?.Domain;
  return services.map((service) => {
    const domains = domainsOfService(view, service).filter((domain) =>
      !domain.within || !taken.has(domainName(domain)) && domain.Host !== dashboardHost
    );
    for (const domain of domains) taken.add(domainName(domain));
    return { service, domains };
  });
}

/** The dashboard's domain as its settings have it. The claim is empty if there is none. */
export function dashboardClaim(view: View): Claim {
  const { Domain: Host, Port, Allow } = dashboardOf(view) ?? {};
  const domains: Domain[] = Host && Port ? [{ Host, Port, ...(Allow && { Allow }) }] : [];
  return { ...DASHBOARD_HOLDER, domains };
}

/** The dashboard has its own login, so it keeps only the allowed addresses of its name. */
export function domainOfDashboard(view: View): ProtectedDomain | undefined {
  const [found] = protectedDomains(view, dashboardClaim(view));
  if (!found) return undefined;
  const { Logins: _, ...domain } = found;
  const kept: Restrictions = found.kept.Allow ? { Allow: found.kept.Allow } : {};
  return { ...domain, kept };
}
