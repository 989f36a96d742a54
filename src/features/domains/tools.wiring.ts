import { createWebRoot, signHost } from "@/src/adapters/crypto/domain_certificate.ts";
import type { DomainTools } from "./leader/tools.ts";
import type { Authority } from "./model/certificate_order.ts";
import { buildInfo } from "@/src/wiring/build_info.ts";

const acme = () => import("./adapters/acme/client.ts");
const asFleet = (authority: Authority): Authority => ({
  ...authority,
  userAgent: `fleet/${buildInfo().version} Deno/${Deno.version.deno}`,
});

/** The leader's tools for obtaining certificates. The ACME client is loaded on first use. */
export const domainTools: DomainTools = {
  createRoot: createWebRoot,
  signHost,
  register: async (at, ...args) => (await acme()).register(asFleet(at), ...args),
  setContact: async (at, ...args) => (await acme()).setContact(asFleet(at), ...args),
  order: async (order, signal) =>
    (await acme()).order({ ...order, authority: asFleet(order.authority) }, signal),
  renewalTime: async (at, ...args) => (await acme()).renewalTime(asFleet(at), ...args),
  look: async (...args) => (await import("./adapters/name_look.ts")).lookAtName(...args),
  runHook: async (...args) => (await import("./adapters/acme/dns_hook.ts")).runHook(...args),
};
