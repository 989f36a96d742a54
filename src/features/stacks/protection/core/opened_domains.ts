/**
 * Finds the deployments that would open a protected app, and so need the person's consent.
 * Protection follows a service's name or one of its domains, so it is lost if a file changes both
 * at once.
 */
import { FleetError } from "@/src/base/errors.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import { claimOf, protectedDomains } from "@/src/model/domains/protected_domains.ts";
import { isRestricted } from "@/src/model/domains/protection.ts";
import { rowsOfStack } from "@/src/model/domains/protection_rows.ts";
import { LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { lastRoutes } from "../model/carryover.ts";
import { hasGuards } from "../model/kept_guards.ts";
import { domainsOf, hasRoutes, sitesOf } from "../model/routing.ts";

interface NewServices {
  /** All services of the new file, with the guards that they keep. */
  readonly inFile: readonly ServiceSpec[];
  /** Those of them that the deployment writes. */
  readonly deployed: readonly ServiceSpec[];
}

/**
 * A sentence for the person, if the deployment drops a protected service, and also opens a new
 * domain without protection. Undefined if the deployment needs no consent.
 * @param mayEnd tells by its name whether a service that `inFile` lacks can be a dropped one
 */
export function openedDomains(
  view: View,
  stack: string,
  services: NewServices,
  mayEnd: (service: string) => boolean = () => true,
): string | undefined {
  const running = servicesOf(view, stack).map(({ Spec }) => Spec);
  const openBefore = new Set(running.flatMap(sitesOf));
  const opened = services.deployed.flatMap((spec) => newOpenDomains(view, spec))
    .filter((name) => !openBefore.has(name));
  if (opened.length === 0) return undefined;
  const ended = protectedServices(view, stack)
    .filter((last) => isPartOfApp(view, stack, last.name) && mayEnd(last.name))
    .filter((last) => !services.inFile.some((next) => continues(next, last)));
  if (ended.length === 0) return undefined;
  const owners = [...new Set(ended.map(({ name }) => name))].join(" and ");
  const domains = [...new Set(opened)].join(", ");
  return `this deployment would open ${domains} without the protection of ${owners}`;
}

/** @param sentence the result of {@link openedDomains} */
export function openingRefusal(sentence: string): FleetError {
  return new FleetError(
    "conflict",
    `${sentence}: write the protection into the file, such as ${LOGINS_LABEL} under deploy.labels; to open the domain, add allow=everybody to it under x-domains, or confirm that with fleet up on a terminal`,
  );
}

interface ProtectedService {
  readonly name: string;
  readonly hosts: readonly string[];
}

/** The stack's present and removed services that have logins, allowed addresses or guards. */
function protectedServices(view: View, stack: string): ProtectedService[] {
  const rows = rowsOfStack(view, stack).filter((row) => !row.IsFormer && isRestricted(row));
  const byService = [...Map.groupBy(rows, ({ Service }) => Service)]
    .map(([name, own]) => ({ name, hosts: own.map(({ Host }) => Host) }));
  const guarded = [...lastRoutes(view, stack)]
    .filter(([, { spec, isWithdrawn }]) => !isWithdrawn && hasGuards(spec))
    .map(([name, { spec }]) => ({ name, hosts: domainsOf(spec).map(({ Host }) => Host) }));
  return [...byService, ...guarded];
}

/** Whether `next` gets the protection of `last`, by its name or by a domain. */
function continues(next: ServiceSpec, last: ProtectedService): boolean {
  if (next.Name === last.name && hasRoutes(next)) return true;
  return domainsOf(next).some(({ Host }) => last.hosts.includes(Host));
}

/**
 * A service counts while it exists, and also after `fleet down` or `fleet stack rm`. It no longer
 * counts once a file without it was deployed, or else every later domain would raise the question.
 */
function isPartOfApp(view: View, stack: string, service: string): boolean {
  if (view.byName("service", service)) return true;
  const deployed = currentVersion(view, stack)?.Parts?.Services;
  return !deployed || deployed.some(({ Name }) => Name === service);
}

/**
 * The new domains at which the service has no login, no list of addresses, and no "guard": a label
 * with which Traefik or Caddy can refuse a visitor. Redirects (`To`) do not count.
 */
function newOpenDomains(view: View, spec: ServiceSpec): string[] {
  const claim = claimOf(spec, domainsOf(spec));
  // An empty list of logins is the file's way to say that a service is open.
  if (!hasRoutes(spec) || hasGuards(spec) || claim.removesLogins) return [];
  if (claim.domains.length > 0) {
    return protectedDomains(view, claim).filter((domain) => !domain.To && !isRestricted(domain))
      .map(domainName).filter((name) => !view.get("protection", name));
  }
  return sitesOf(spec);
}
