import { FleetError } from "@/src/base/errors.ts";
import { domainName, isBelowWildcard } from "@/src/model/domains/domain.ts";
import { isRestricted } from "@/src/model/domains/protection.ts";
import { isSwarmCronjob } from "@/src/model/services/schedule.ts";
import { DOMAIN_LABEL, domainsIfValid, domainsIn } from "@/src/model/domains/service_domains.ts";
import { replacesProxy } from "@/src/model/domains/web_ports.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "@/src/core/access/uses.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import { withCheckedDomains } from "@/src/model/access/checked_labels.ts";
import { coversStack, type Person } from "@/src/model/access/person.ts";

/**
 * Refuses a new domain in `spec` whose host name already routes to a service outside the person's
 * stacks. The new domain could take requests away from that service by using a longer path, or an
 * exact name in place of a wildcard. A protected name stays with its stack even without a service,
 * because its next holder could open it. Domains that were already in `before` are not checked.
 * @throws FleetError forbidden
 */
export function checkDomains(
  view: View,
  person: Person,
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
): void {
  const namesOf = (one: ServiceSpec) => domainsIn(one, { traefik: true }).domains;
  const stored = view.byName("service", before?.Name ?? "") ?? {};
  const old = withCheckedDomains(before ?? {}, stored);
  const had = new Set(domainsIfValid(() => domainsIn(old, { traefik: true })).map(domainName));
  // If the leader ignores the label's other spelling, the labels for Traefik apply instead.
  const wanted = [spec, withCheckedDomains(spec, stored)].flatMap(namesOf)
    .filter((domain) => !had.has(domainName(domain)));
  if (wanted.length === 0) return;
  for (const { Spec, Domains = [] } of view.all("service")) {
    if (coversStack(person, stackOf(Spec.Labels))) continue;
    const taken = wanted.find(({ Host }) => Domains.some((other) => overlap(Host, other.Host)));
    if (!taken) continue;
    throw new FleetError(
      "forbidden",
      `${taken.Host} leads to the service ${Spec.Name}, which does not belong to the stacks of ${person.name}: choose another name, or ask an administrator`,
    );
  }
  for (const row of view.all("protection")) {
    if (!isRestricted(row) || coversStack(person, row.Stack)) continue;
    const taken = wanted.find(({ Host }) => overlap(Host, row.Host));
    if (!taken) continue;
    throw new FleetError(
      "forbidden",
      `${taken.Host} has the protection of an app outside the stacks of ${person.name}: choose another name, or ask an administrator for fleet domain unprotect`,
    );
  }
}

/**
 * Refuses a service that would take over the schedules or domains of other stacks:
 * - swarm-cronjob would run the schedules of all stacks.
 * - Traefik, or any service that publishes port 80 or 443, would make fleet's proxy stop serving
 *   the domains that are defined by Traefik labels.
 * @throws FleetError forbidden
 */
export function checkTakeOver(
  view: View,
  person: Person,
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
): void {
  if (person.stacks !== undefined && isSwarmCronjob(spec) && !(before && isSwarmCronjob(before))) {
    throw new FleetError(
      "forbidden",
      `${spec.Name} is swarm-cronjob by its image, which keeps the schedules of all stacks: only administrators may deploy it, and not ${person.name}`,
    );
  }
  if (!replacesProxy(spec, before)) return;
  for (const { Spec, Domains } of view.all("service")) {
    const isTheirs = Domains && ownLabel(Spec.Labels, DOMAIN_LABEL) === undefined;
    if (!isTheirs || coversStack(person, stackOf(Spec.Labels))) continue;
    throw new FleetError(
      "forbidden",
      `${spec.Name} takes the domains of ${Spec.Name}, which does not belong to the stacks of ${person.name}, away: publish other ports, or ask an administrator`,
    );
  }
}

/** Whether two host names overlap. Either can be a wildcard. */
function overlap(one: string, other: string): boolean {
  return one === other || isBelowWildcard(one, other) || isBelowWildcard(other, one);
}
