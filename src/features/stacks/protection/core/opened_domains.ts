/**
 * Finds the deployments that would open a protected app, and so need the person's consent.
 * Protection follows a service's name or one of its domains, so it is lost if a file changes both
 * at once.
 */
import { FleetError } from "@/src/base/errors.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import { LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { lastRoutes } from "../model/carryover.ts";
import { isRestricted } from "../model/kept_domains.ts";
import { hasGuards } from "../model/kept_guards.ts";
import { exceedsFile, isProtected } from "../model/protection.ts";
import { containerLabels, domainsOf, hasRoutes } from "../model/routing.ts";

/** The labels in which Caddy and Traefik find the names of a site. */
const SITE_LABEL = /^(caddy(_\d+)?|traefik\.(frontend|(http|tcp)\.routers\.[^.]+)\.rule)$/i;

interface NewServices {
  /** All services of the new file, with the protection that they keep. */
  readonly inFile: readonly ServiceSpec[];
  /** Those of them that the deployment writes. */
  readonly deployed: readonly ServiceSpec[];
  /** The services as the stack's earlier files have them. */
  readonly earlier: readonly ServiceSpec[];
}

/**
 * A sentence for the person, if the deployment ends protection that was given by hand, and also
 * opens a new domain without any. Undefined if the deployment needs no consent.
 */
export function openedDomains(
  view: View,
  stack: string,
  services: NewServices,
): string | undefined {
  const ended = endedProtection(view, stack, services);
  if (ended.length === 0) return undefined;
  const running = servicesOf(view, stack).map(({ Spec }) => Spec);
  const openBefore = new Set([...running, ...services.earlier].flatMap(openDomainsOf));
  const opened = services.deployed.filter((spec) => !isOpenOnPurpose(spec))
    .flatMap(openDomainsOf)
    .filter((name) => !openBefore.has(name));
  if (opened.length === 0) return undefined;
  const owner = ended.join(" and ");
  const has = ended.length === 1 ? "has protection that its" : "have protection that their";
  const domains = [...new Set(opened)].join(", ");
  return `${owner} ${has} file never had, and this deployment would open ${domains} without it`;
}

/** @throws FleetError conflict if {@link openedDomains} has returned a sentence */
export function refuseOpening(sentence: string | undefined): void {
  if (sentence === undefined) return;
  throw new FleetError(
    "conflict",
    `${sentence}: write the protection into the file, such as ${LOGINS_LABEL} under deploy.labels; to open the domain, add allow=everybody to it under x-domains, or confirm that with fleet up on a terminal`,
  );
}

/** The names of the services whose protection no file had, and no new service continues. */
function endedProtection(view: View, stack: string, { inFile, earlier }: NewServices): string[] {
  const ended: string[] = [];
  for (const [name, { spec, isWithdrawn }] of lastRoutes(view, stack)) {
    if (isWithdrawn || !isProtected(spec)) continue;
    if (inFile.some((next) => continues(next, spec))) continue;
    const declared = earlier.filter(({ Name }) => Name === name);
    if (exceedsFile(spec, declared) && isPartOfApp(view, stack, name)) ended.push(name);
  }
  return ended;
}

/** Whether `next` gets the protection of `last`, by its name or by a domain. */
function continues(next: ServiceSpec, last: ServiceSpec): boolean {
  if (next.Name === last.Name && hasRoutes(next)) return true;
  const lastDomains = domainsOf(last).map(domainName);
  return domainsOf(next).some((domain) => lastDomains.includes(domainName(domain)));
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

/** An empty list of logins is the file's way to say that a service is open. */
const isOpenOnPurpose = (spec: ServiceSpec): boolean => ownLabel(spec.Labels, LOGINS_LABEL) === "";

/**
 * The domains at which the service has no login, no list of addresses, and no "guard": a label with
 * which Traefik or Caddy can refuse a visitor. Redirects (`To`) do not count.
 */
function openDomainsOf(spec: ServiceSpec): string[] {
  if (!hasRoutes(spec) || hasGuards(spec)) return [];
  const domains = domainsOf(spec);
  if (domains.length > 0) {
    return domains.filter((domain) => !domain.To && !isRestricted(domain)).map(domainName);
  }
  return Object.entries({ ...containerLabels(spec), ...spec.Labels })
    .filter(([label]) => SITE_LABEL.test(label))
    .map(([, site]) => site);
}
