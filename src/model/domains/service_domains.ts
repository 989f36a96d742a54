/**
 * Reads a service's domains from its labels, and decides which of them fleet's proxy can serve. The
 * labels are fleet's own or Traefik's. Traefik's count only while nothing else, such as a real
 * Traefik, has ports 80 and 443.
 */
import { bad, unlessRefused } from "../../base/errors.ts";
import {
  checkServiceDomains,
  DEFAULT_PORT,
  type Domain,
  domainName,
  type Domains,
  parseDomain,
} from "./domain.ts";
import type { Service } from "../services/service.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { isTraefikLabel, routersText, traefikDomains } from "./traefik_labels.ts";
import { clusterOf, type View } from "../view.ts";
import { ownLabel } from "../labels/own_labels.ts";
import { dashboardOf } from "../cluster/dashboard.ts";
import { traefikObstacle } from "./web_ports.ts";

/**
 * Service label with one or more domains, separated by spaces. In the entry
 * `example.com/photos:8000,strip`, the container's port is 8000, and `strip` removes `/photos` from
 * the path of each request.
 */
export const DOMAIN_LABEL = "fleet.domain";
/**
 * The logins for the service's domains, as `name:hash`, separated by spaces. `htpasswd -nB` and
 * `openssl passwd -6` create such hashes.
 */
export const LOGINS_LABEL = "fleet.domain.logins";
/**
 * Reads a service's domains from fleet's own labels. If there are none and `options.traefik` is
 * set, reads the service's Traefik labels instead.
 * @throws FleetError invalid if fleet's own labels are malformed
 */
export function domainsIn(
  { Labels = {}, TaskTemplate }: ServiceSpec,
  options: { traefik: boolean; defaultPort?: number | undefined },
): Domains {
  const { defaultPort = DEFAULT_PORT } = options;
  const text = ownLabel(Labels, DOMAIN_LABEL);
  if (text === undefined) {
    // An empty list also says that a site of another proxy is meant to be open.
    if (ownLabel(Labels, LOGINS_LABEL)?.trim()) bad(`${LOGINS_LABEL} needs ${DOMAIN_LABEL}`);
    if (!options.traefik) return { domains: [], remarks: [] };
    // Read the container's labels too, because that is where compose files written for a single
    // machine put Traefik's labels.
    return traefikDomains({ ...TaskTemplate?.ContainerSpec?.Labels, ...Labels }, defaultPort);
  }
  const logins = words(ownLabel(Labels, LOGINS_LABEL) ?? "");
  const domains = words(text).map((word) => parseDomain(word, { defaultPort }))
    .map((domain) => logins.length === 0 ? domain : { ...domain, Logins: logins });
  checkServiceDomains(domains);
  return { domains, remarks: [] };
}

/**
 * The domains that `read` finds in a stored spec, or none if its labels are invalid. An older
 * version accepted more, and such a service must still be repaired or rolled back.
 */
export function domainsIfValid(read: () => Domains): readonly Domain[] {
  return unlessRefused(() => read().domains) ?? [];
}

/**
 * Splits the service's domains into those that are free and those that another service already
 * uses. `taken` has an error message for each of the latter.
 * @throws FleetError invalid
 */
export function freeDomains(
  view: View,
  spec: ServiceSpec,
  id: string,
): Domains & { readonly taken: readonly string[] } {
  const hasOwnLabel = ownLabel(spec.Labels, DOMAIN_LABEL) !== undefined;
  const labels = { ...spec.TaskTemplate?.ContainerSpec?.Labels, ...spec.Labels };
  const traefik = !hasOwnLabel && Object.keys(labels).some(isTraefikLabel);
  const obstacle = traefik ? traefikObstacle(view, spec, id) : undefined;
  if (obstacle !== undefined) {
    const routers = obstacle && routersText(labels);
    const remark = `fleet does not serve Traefik's ${routers} of ${spec.Name}, because ${obstacle}`;
    return { domains: [], remarks: routers ? [remark] : [], taken: [] };
  }
  const { domains, remarks } = domainsIn(spec, {
    traefik,
    defaultPort: view.get("service", id)?.SeenPorts?.Default,
  });
  const free: Domain[] = [];
  const taken: string[] = [];
  for (const domain of domains) {
    const conflict = conflictOf(view, domain, id);
    if (conflict === undefined) free.push(domain);
    else taken.push(conflict);
  }
  return { domains: free, remarks, taken };
}

/** Says what else uses a domain that the service `id` asks for. Undefined if the domain is free. */
function conflictOf(view: View, domain: Domain, id: string): string | undefined {
  // Even under a path, a service would share the dashboard's origin and could read its sessions.
  if (domain.Host === dashboardOf(view)?.Domain) {
    return `${domain.Host} leads to the dashboard already (fleet ui enable)`;
  }
  const owner = ownerOf(view, domain, id);
  return owner && `${domainName(domain)} leads to service ${owner.Spec.Name} already`;
}

/**
 * Whether the dashboard has a domain, or a service other than `id` has fleet's own domain label.
 * Labels for Traefik do not count as a request for the proxy.
 */
export const needsProxy = (view: View, id?: string): boolean =>
  Boolean(clusterOf(view)?.Web?.Dashboard?.Domain) ||
  [...view.all("service")].some(({ ID, Spec }) =>
    ID !== id && ownLabel(Spec.Labels, DOMAIN_LABEL) !== undefined
  );

/** The service other than `id` that has the domain. */
function ownerOf(view: View, domain: Domain, id: string): Service | undefined {
  const name = domainName(domain);
  for (const service of view.all("service")) {
    if (service.ID !== id && service.Domains?.some((other) => domainName(other) === name)) {
      return service;
    }
  }
  return undefined;
}

/**
 * True if the service is on the network `host` or `none`. Its tasks then have no address of their
 * own.
 */
export const isOnHost = (view: View, { TaskTemplate }: ServiceSpec): boolean =>
  (TaskTemplate?.Networks ?? []).some(({ Target = "" }) =>
    ["host", "none"].includes(view.get("network", Target)?.Spec.Name ?? "")
  );

/** Whether the service has `network_mode: host`. Unlike with `none`, it can then be reached. */
export const isOnHostNetwork = (view: View, { TaskTemplate }: ServiceSpec): boolean =>
  (TaskTemplate?.Networks ?? []).some(({ Target = "" }) =>
    (view.get("network", Target)?.Spec.Name ?? Target) === "host"
  );

const words = (text: string): string[] => text.split(/\s+/).filter(Boolean);
