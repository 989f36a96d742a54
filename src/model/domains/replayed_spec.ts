/** A rollback, an undo or a restore brings back an old spec, whose author could not know today's protection. */
import { ownLabel, withOwnLabel } from "../labels/own_labels.ts";
import { EVERYBODY } from "../networks/address_lists.ts";
import { OPEN_LABEL, openedNodes } from "../ports/exposure.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import type { View } from "../view.ts";
import { type Domain, domainName } from "./domain.ts";
import { claimOf, protectedDomains } from "./protected_domains.ts";
import { DOMAIN_LABEL, domainsIfValid, domainsIn, LOGINS_LABEL } from "./service_domains.ts";

/** The old spec without the labels that would open what is closed today. */
export const replayedSpec = (view: View, spec: ServiceSpec): ServiceSpec =>
  withTodaysProtection(view, withoutClosedNodes(view, spec));

/** The spec is open only at those of its nodes at which the service is open today. */
function withoutClosedNodes(view: View, spec: ServiceSpec): ServiceSpec {
  const old = openedNodes(spec);
  const service = old.length > 0 && view.byName("service", spec.Name ?? "");
  if (!service) return spec;
  const today = openedNodes(service.Spec);
  if (today.includes("all") || old.every((name) => today.includes(name))) return spec;
  const kept = old.includes("all") ? today : old.filter((name) => today.includes(name));
  return { ...spec, Labels: withOwnLabel(spec.Labels, OPEN_LABEL, kept.join() || undefined) };
}

/** Leaves out the logins and `allow=` that would replace or remove today's. */
function withTodaysProtection(view: View, spec: ServiceSpec): ServiceSpec {
  const written = domainsIfValid(() => domainsIn(spec, { traefik: false }));
  if (written.length === 0) return spec;
  const bare = written.map(({ Logins: _logins, Allow: _allow, ...domain }) => domain);
  const today = protectedDomains(view, { ...claimOf(spec, bare), removesLogins: false });
  const differs = (kind: "Logins" | "Allow", domain: Domain, index: number): boolean => {
    const kept = today[index]![kind];
    return kept !== undefined && kept.join() !== domain[kind]?.join();
  };
  let { Labels = {} } = spec;
  if (written.some((domain, index) => differs("Logins", domain, index))) {
    Labels = withOwnLabel(Labels, LOGINS_LABEL);
  }
  const entries = ownLabel(Labels, DOMAIN_LABEL)!.split(/\s+/).filter(Boolean);
  const replayed = entries.map((entry, index) =>
    differs("Allow", written[index]!, index) || reopens(view, written[index]!)
      ? withoutAllow(entry)
      : entry
  );
  if (replayed.join() !== entries.join()) {
    Labels = withOwnLabel(Labels, DOMAIN_LABEL, replayed.join(" "));
  }
  return { ...spec, Labels };
}

/** Without `allow=everybody`, a local name is closed, and so is any name at a rented server. */
function reopens(view: View, domain: Domain): boolean {
  const row = view.get("protection", domainName(domain));
  return row !== undefined && !row.IsOpened && domain.Allow?.includes(EVERYBODY) === true;
}

/** An entry of the label with the domains, without its options `allow=`. */
export const withoutAllow = (entry: string): string => entry.replace(/,allow=[^,]*/g, "");
