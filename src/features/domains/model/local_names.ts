/** Who may open a domain. A local name without `allow=` is for the local networks. */
import TOP_LEVEL_DOMAINS from "tlds" with { type: "json" };
import { EVERYBODY, LOCAL } from "@/src/model/networks/address_lists.ts";
import type { Domain } from "@/src/model/domains/domain.ts";
import { isPublicHost } from "./certificate.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { closedAddresses, type ExposedService } from "@/src/model/ports/exposure.ts";
import { clusterOf, type View } from "@/src/model/view.ts";

/** A FRITZ!Box answers for these names itself. */
const ROUTERS_NAMES = /(^|\.)fritz\.box$/;

/**
 * Whether no public name server can point this host to the cluster. `isPublicHost` accepts more
 * names, because a private ACME authority may be signing them.
 */
export function isLocalName(host: string): boolean {
  const ending = host.slice(host.lastIndexOf(".") + 1);
  // The list spells international endings in Unicode.
  const exists = ending.startsWith("xn--") || TOP_LEVEL_DOMAINS.includes(ending);
  return !exists || !isPublicHost(host) || ROUTERS_NAMES.test(host);
}

/** Labels for Traefik say `everybody` with the two subnets. */
const allowsAll = (allowed: readonly string[]): boolean =>
  allowed.includes(EVERYBODY) || ["0.0.0.0/0", "::/0"].every((all) => allowed.includes(all));

/** The addresses that may open a domain that has all its protection. Undefined if all may. */
export function accessOf({ Host, Allow }: Pick<Domain, "Host" | "Allow">): Domain["Allow"] {
  if (Allow) return allowsAll(Allow) ? undefined : Allow;
  return isLocalName(Host) ? [LOCAL] : undefined;
}

/**
 * Whether the internet is known to reach the cluster by this name: a public authority has checked
 * it over HTTP. A DNS hook, a private authority and the owner's own certificate prove nothing.
 */
export function isOnInternet(view: View, host: string): boolean {
  const { DnsHook, AuthorityRoot } = clusterOf(view)?.Web ?? {};
  return !DnsHook && !AuthorityRoot && view.byName("certificate", host)?.Signer === "public";
}

/**
 * Whether the node serves a domain that is open elsewhere only to the local networks. This keeps
 * the public names of apps at home from the internet at a rented server's proxy: a name such as
 * `vault.example.com` can be in use only at home, behind a router that forwards nothing.
 */
export function isLocalAt(view: View, node: Node, owner: ExposedService, domain: Domain): boolean {
  if (domain.Allow || isLocalName(domain.Host) || isOnInternet(view, domain.Host)) return false;
  return closedAddresses(view, owner, node).length > 0;
}
