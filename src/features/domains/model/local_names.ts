/** Who may open a domain. A local name without `allow=` is for the local networks. */
import TOP_LEVEL_DOMAINS from "tlds" with { type: "json" };
import { EVERYBODY, LOCAL } from "@/src/model/networks/address_lists.ts";
import type { Domain } from "@/src/model/domains/domain.ts";
import { isPublicHost } from "./certificate.ts";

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
