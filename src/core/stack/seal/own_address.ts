/**
 * The way in to a clone. If fleet's proxy serves the original, the clone gets the pages of its first
 * host under a local name, behind the same login. Otherwise each published port gets a free number.
 */
import { compareText } from "../../../base/compare_text.ts";
import { DEFAULT_PORT, type Domain, servingDomain } from "../../../model/domains/domain.ts";
import type { ProtectedName } from "../../../model/domains/protection.ts";
import { rowsOfHost } from "../../../model/domains/protection_rows.ts";
import {
  DOMAIN_LABEL,
  domainsIfValid,
  domainsIn,
  LOGINS_LABEL,
} from "../../../model/domains/service_domains.ts";
import { proxyOf } from "../../../model/domains/web_ports.ts";
import { LOCAL, PRIVATE } from "../../../model/networks/address_lists.ts";
import { isPrivateAddress } from "../../../model/nodes/machine_address.ts";
import { managerHost } from "../../../model/cluster/dashboard.ts";
import { portAddresses, portEntry, PORTS_LABEL } from "../../../model/ports/port_addresses.ts";
import { eachPort } from "../../../model/ports/port_ranges.ts";
import { portUrl } from "../../../model/ports/port_url.ts";
import type { PortConfig, ServiceSpec } from "../../../model/services/service_spec.ts";
import { type Clone, hostOfClone } from "../../../model/stacks/clone.ts";
import { nodeOfProject } from "../../../model/stacks/project_home.ts";
import type { View } from "../../../model/view.ts";
import { STACK_LABEL } from "../naming.ts";

type Labels = Readonly<Record<string, string>>;

/** What leads to one service of a clone. */
export interface Entrance {
  readonly labels: Labels;
  readonly containerLabels: Labels;
  readonly ports: readonly PortConfig[];
}

export const NO_ENTRANCE: Entrance = { labels: {}, containerLabels: {}, ports: [] };

/** Stands for the port of a domain that names none, so that the clone's domain names none either. */
const UNNAMED_PORT = 65_535;
/** The most ports that one service of a clone publishes. */
const MAX_PORTS = 10;
const LOOPBACK = "127.0.0.1";

/**
 * The entrances of the clone's services, by their names.
 * @param protections the original's logins and allowed addresses, in case the cluster has none
 */
export function entrancesOf(
  view: View,
  clone: Clone,
  services: readonly ServiceSpec[],
  protections: readonly ProtectedName[],
): Map<string, Entrance> {
  if (clone.IsProof) return new Map();
  const sites = sitesOfFirstHost(services);
  const hasDomain = sites.size > 0 && proxyOf(view) !== undefined;
  const all = [...sites.values()].flat();
  const rows = [...rowsOfHost(view, all[0]?.Host ?? ""), ...protections]
    .filter(({ Host }) => Host === all[0]?.Host);
  return new Map(services.map((spec) => {
    const domains = sites.get(spec) ?? [];
    const entrance = hasDomain ? byDomain(clone, domains, { all, rows }) : byPorts(spec, domains);
    return [spec.Name ?? "", entrance];
  }));
}

/** The domains of the app's first host, by service. A host with a start page comes first. */
function sitesOfFirstHost(services: readonly ServiceSpec[]): Map<ServiceSpec, Domain[]> {
  const options = { traefik: true, defaultPort: UNNAMED_PORT };
  const sites = services.toSorted((a, b) => compareText(a.Name ?? "", b.Name ?? ""))
    .flatMap((spec) =>
      domainsIfValid(() => domainsIn(spec, options)).filter(({ To }) => !To)
        .map((domain) => ({ spec, domain }))
    );
  const first = sites.find(({ domain }) => !domain.Path && !domain.Host.startsWith("*")) ??
    sites[0];
  const byService = new Map<ServiceSpec, Domain[]>();
  for (const { spec, domain } of sites) {
    if (domain.Host !== first?.domain.Host) continue;
    byService.set(spec, [...byService.get(spec) ?? [], domain]);
  }
  return byService;
}

/** The domains of all services on the original's host, and the protection that is stored for it. */
interface OriginalHost {
  readonly all: readonly Domain[];
  readonly rows: readonly ProtectedName[];
}

function byDomain(clone: Clone, domains: readonly Domain[], host: OriginalHost): Entrance {
  if (domains.length === 0) return NO_ENTRANCE;
  const guarded = domains.map((domain) => ({ ...servingDomain(host.rows, domain), ...domain }));
  // As at the original, the login of one path covers all paths that the service has on the host.
  const within = host.rows.filter((row) => domains.includes(servingDomain(host.all, row)!));
  const logins = [...guarded, ...within].find(({ Logins }) => Logins)?.Logins;
  const labels = {
    [DOMAIN_LABEL]: guarded.map((domain) => localDomainText(clone, domain)).join(" "),
    ...(logins && { [LOGINS_LABEL]: logins.join(" ") }),
  };
  return { ...NO_ENTRANCE, labels };
}

function localDomainText(clone: Clone, domain: Domain): string {
  const { Path = "", Port, Scheme = "http", Strip, Sticky, Plain, Allow = [] } = domain;
  return [
    `${hostOfClone(clone.Name)}${Path}${Port === UNNAMED_PORT ? "" : `:${Port}`}`,
    ...Scheme === "http" ? [] : [Scheme],
    ...Strip ? ["strip"] : [],
    ...Sticky ? ["sticky"] : [],
    ...Plain ? ["http-only"] : [],
    ...localPart(Allow).map((entry) => `allow=${entry}`),
  ].join(",");
}

/** Whether an entry of a domain's allowed addresses admits no client from the internet. */
export const isLocalEntry = (entry: string): boolean =>
  entry === LOCAL || entry === PRIVATE || isPrivateAddress(entry.split("/")[0]!);

function localPart(allowed: readonly string[]): string[] {
  const local = allowed.filter(isLocalEntry);
  return local.length > 0 ? local : [LOCAL];
}

/**
 * A port with an address stays on its machine, because that address can be a floating or a public
 * one. So does the port behind a domain of another proxy, whose login the clone cannot have.
 */
function byPorts(spec: ServiceSpec, domains: readonly Domain[]): Entrance {
  const addressesOf = portAddresses(spec);
  const published = eachPort(spec.EndpointSpec?.Ports).slice(0, MAX_PORTS)
    .map((port) => ({ ...port, isBound: addressesOf(port) !== undefined }));
  const proxied = domains.map(({ Port }) => ({
    TargetPort: Port === UNNAMED_PORT ? DEFAULT_PORT : Port,
    Protocol: "tcp",
    isBound: true,
  }));
  const byTarget = Map.groupBy(
    published.length > 0 ? published : proxied,
    ({ TargetPort, Protocol = "tcp" }) => `${TargetPort}/${Protocol}`,
  );
  const ports: PortConfig[] = [];
  const bound: string[] = [];
  for (const same of byTarget.values()) {
    const { TargetPort = 0, Protocol = "tcp" } = same[0]!;
    const port = { Protocol, TargetPort, PublishMode: "ingress" };
    ports.push(port);
    if (same.every(({ isBound }) => isBound)) bound.push(portEntry(LOOPBACK, port));
  }
  const containerLabels = bound.length > 0 ? { [PORTS_LABEL]: bound.sort().join(",") } : {};
  return { labels: {}, containerLabels, ports };
}

/** Where a person reaches the clone, such as `https://shop-test.lan`. Undefined if nowhere. */
export function addressOfClone(view: View, name: string): string | undefined {
  const services = [...view.all("service")]
    .filter(({ Spec, OneOff }) => Spec.Labels?.[STACK_LABEL] === name && !OneOff)
    .sort((a, b) => compareText(a.Spec.Name ?? "", b.Spec.Name ?? ""));
  const [domain] = services.flatMap(({ Domains = [] }) => Domains)
    .sort((a, b) => (a.Path?.length ?? 0) - (b.Path?.length ?? 0));
  if (domain) return `${domain.Plain ? "http" : "https"}://${domain.Host}${domain.Path ?? ""}`;
  const node = nodeOfProject(view, name) ?? [...view.all("node")][0];
  const ownHost = node ? managerHost(node) : "";
  // A clone's ports are closed at public addresses.
  const host = isPrivateAddress(ownHost) ? ownHost : LOOPBACK;
  const addresses = services.flatMap(({ Spec, Endpoint }) =>
    (Endpoint?.Ports ?? []).filter(({ PublishedPort }) => PublishedPort)
      .map((port) => portUrl(portAddresses(Spec)(port)?.[0] ?? host, port))
  );
  const pages = addresses.filter((address) => address.startsWith("http"));
  // A port at the loopback address is often a database's.
  return pages.find((address) => !address.includes(LOOPBACK)) ?? pages[0] ?? addresses[0];
}
