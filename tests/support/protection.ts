import { domainsByService } from "@/src/features/domains/model/served_domains.ts";
import type { ProtectedDomain } from "@/src/model/domains/protected_domains.ts";
import type { View } from "@/src/model/view.ts";

/** A service's domains with the protection that the proxies get. */
export const servedDomains = (view: View, name: string): readonly ProtectedDomain[] =>
  domainsByService(view).find(({ service }) => service.Spec.Name === name)?.domains ?? [];
