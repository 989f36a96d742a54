/**
 * Keeps a deployment from bringing a service back without the login that a person gave it by hand.
 * Release 0.5.0 keeps no carryover at `fleet down`.
 */
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import { DOMAIN_LABEL, LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";

/** The refusal, if `spec` would bring a removed service back without the login that it had. */
export function lostLogin(view: View, spec: ServiceSpec): string | undefined {
  const name = spec.Name ?? "";
  const hasDomains = ownLabel(spec.Labels, DOMAIN_LABEL) !== undefined;
  if (!hasDomains || namesLogins(spec)) return undefined;
  const isLoginRemembered = view.byName("service", name) || view.get("carryover", name);
  if (isLoginRemembered) return undefined;
  const byHand = loginAddedByHand(view, name);
  if (!byHand) return undefined;
  return `${byHand.Author} has given ${name} a login, which an older fleet has not kept: write it as ${LOGINS_LABEL} under deploy.labels, or "" for none`;
}

/** The table `edit` lists the changes made by hand, and is the only trace of such a login. */
function loginAddedByHand(view: View, name: string): { readonly Author: string } | undefined {
  const { Deployed: lastDeployedSpec, Changes = [] } = view.get("edit", name) ?? {};
  if (!lastDeployedSpec || namesLogins(lastDeployedSpec)) return undefined;
  // A change without a `Version` was made directly on the service, and not in the stored file.
  return Changes.find(({ Field, Version }) => !Version && Field.endsWith(LOGINS_LABEL));
}

const namesLogins = ({ Labels }: ServiceSpec): boolean =>
  ownLabel(Labels, LOGINS_LABEL) !== undefined;
