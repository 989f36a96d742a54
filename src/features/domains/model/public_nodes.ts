/**
 * Keeps the public names of apps at home from the internet at a rented server's proxy. A name such
 * as `vault.example.com` can be in use only at home, behind a router that forwards nothing.
 */
import type { Domain } from "@/src/model/domains/domain.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { closedAddresses, type ExposedService } from "@/src/model/ports/exposure.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { isLocalName } from "./local_names.ts";

/**
 * Whether the internet is known to reach the cluster by this name: a public authority has checked
 * it over HTTP. A DNS hook, a private authority and the owner's own certificate prove nothing.
 */
export function isOnInternet(view: View, host: string): boolean {
  const { DnsHook, AuthorityRoot } = clusterOf(view)?.Web ?? {};
  return !DnsHook && !AuthorityRoot && view.byName("certificate", host)?.Signer === "public";
}

/** Whether the node serves a domain that is open elsewhere only to the local networks. */
export function isLocalAt(view: View, node: Node, owner: ExposedService, domain: Domain): boolean {
  if (domain.Allow || isLocalName(domain.Host) || isOnInternet(view, domain.Host)) return false;
  return closedAddresses(view, owner, node).length > 0;
}
