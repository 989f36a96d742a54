import { createWebRoot, signHost } from "../../../adapters/crypto/domain_certificate.ts";
import type { DomainTools } from "../leader/tools.ts";

/** The leader's tools for obtaining certificates. The ACME client is loaded on first use. */
export const domainTools: DomainTools = {
  createRoot: createWebRoot,
  signHost,
  register: async (...args) => (await import("../adapters/acme/client.ts")).register(...args),
  setContact: async (...args) => (await import("../adapters/acme/client.ts")).setContact(...args),
  order: async (...args) => (await import("../adapters/acme/client.ts")).order(...args),
  renewalTime: async (...args) => (await import("../adapters/acme/client.ts")).renewalTime(...args),
  look: async (...args) => (await import("../adapters/name_look.ts")).lookAtName(...args),
  runHook: async (...args) => (await import("../adapters/acme/dns_hook.ts")).runHook(...args),
};
