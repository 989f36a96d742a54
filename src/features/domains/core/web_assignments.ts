import type { Assignment, WebAssignment, WebSite } from "@/src/model/calls/session.ts";
import { compareStates, isTerminal } from "@/src/model/tasks/task_state.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { type Applied, clusterOf, type View } from "@/src/model/view.ts";
import { wildcardFor } from "../model/listed_domain.ts";
import { authorityOf } from "../model/certificate.ts";
import { servable } from "../model/servable_domains.ts";
import { DASHBOARD_APP, DASHBOARD_ID, dashboardOf } from "@/src/model/cluster/dashboard.ts";
import { type Domain, MAX_ALLOWED } from "@/src/model/domains/domain.ts";
import { subnetOf } from "@/src/model/networks/network.ts";
import { isClosed } from "@/src/model/services/service.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import { ALWAYS_LOCAL, LOCAL } from "@/src/model/networks/address_lists.ts";
import type { ProtectedDomain } from "@/src/model/domains/protected_domains.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { type ExposedService, isPublicNode } from "@/src/model/ports/exposure.ts";
import { accessOf, isLocalAt } from "../model/local_names.ts";
import { domainOfDashboard, domainsByService } from "../model/served_domains.ts";
import { knowsAllowedAddresses } from "@/src/model/upgrade/known_work.ts";
import { nodesThatBlock } from "@/src/model/relations.ts";
import { blockedSubnets, changesGuards } from "./carried_rules.ts";
import { mergedPrefixes, prefixesOf } from "./local_networks.ts";

/** The assignments computed from the store at the Raft index `index`. All sessions share them. */
interface Shared {
  readonly index: number;
  /** By their {@link Audience}. */
  readonly assignments: Map<string, readonly Assignment[]>;
}

/** What makes the assignments of one node differ from those of another. */
interface Audience {
  readonly hasDashboard: boolean;
  readonly obeysAllow: boolean;
  /** The node, if it has a public address. */
  readonly publicNode: Node | undefined;
  /** The node, if the firewall of some node blocks clients. */
  readonly entry: Node | undefined;
}

/** Stands for a service's name in the dashboard's site. */
export const DASHBOARD_SERVICE = "dashboard";

const NO_SERVICE = "none";

const cache = new WeakMap<View, Shared>();

/** Adds the domains and certificates that the proxy needs, if the node runs a task of the proxy. */
export function addWeb(
  set: Map<string, Assignment>,
  view: View,
  ownTasks: readonly Task[],
): void {
  const proxy = clusterOf(view)?.Web?.ServiceID;
  const isHere = proxy !== undefined &&
    ownTasks.some(({ ServiceID, Status, DesiredState }) =>
      ServiceID === proxy && !isTerminal(Status.State) && compareStates(DesiredState, "remove") < 0
    );
  if (!isHere) return;
  let known = cache.get(view);
  if (known?.index !== view.index) {
    known = { index: view.index, assignments: new Map() };
    cache.set(view, known);
  }
  const node = view.get("node", ownTasks[0]?.NodeID ?? "");
  // A worker that served the dashboard could read the passwords of administrators.
  const hasDashboard = node?.Role === "manager" && dashboardOf(view)?.Domain !== undefined;
  const publicNode = node && isPublicNode(node) ? node : undefined;
  const entry = [...nodesThatBlock(view)].length > 0 ? node : undefined;
  const obeysAllow = knowsAllowedAddresses(node);
  const key = `${hasDashboard} ${obeysAllow} ${(publicNode ?? entry)?.ID}`;
  const assignments = known.assignments.get(key) ??
    webAssignments(view, proxy, { hasDashboard, obeysAllow, publicNode, entry });
  known.assignments.set(key, assignments);
  for (const item of assignments) set.set(`${item.kind}/${item.id}`, item);
}

/** The sites and settings that the node's proxy should have. Undefined if it should have no proxy. */
export function wantedWeb(view: View, nodeId: string): WebAssignment | undefined {
  const assignments = new Map<string, Assignment>();
  addWeb(assignments, view, [...view.tasksOfNode(nodeId)]);
  return [...assignments.values()].find((item) => item.kind === "web")?.web;
}

/** The nodes with the proxy, if a certificate, a protection, a firewall, prefixes or gateways have changed. */
export function webReach(view: View, change: Applied): string[] {
  const isDue = changesWeb(change) || changesGuards(view, change) ||
    (changesGateways(change) && clusterOf(view)?.Web?.TrustedProxies);
  const proxy = isDue && clusterOf(view)?.Web?.ServiceID;
  return proxy ? [...view.tasksOfService(proxy)].flatMap(({ NodeID }) => NodeID ?? []) : [];
}

function changesWeb({ table, object, previous }: Applied): boolean {
  if (table !== "node") return table === "certificate" || table === "protection";
  return !isSameJson(prefixesOf(object), prefixesOf(previous)) ||
    knowsAllowedAddresses(object) !== knowsAllowedAddresses(previous);
}

/** The site of no service, so it has no task. Without the site, a wider one would serve its pages. */
const closedIfRestricted = (site: WebSite): WebSite =>
  site.Allow ? { ...site, serviceId: NO_SERVICE } : site;

/** Replaces the word `local`, which a proxy does not read. `prefixes` has the rest of it. */
function spelledOut(site: WebSite): WebSite {
  if (!site.Allow?.includes(LOCAL)) return site;
  const Allow = site.Allow.filter((entry) => entry !== LOCAL)
    .concat(ALWAYS_LOCAL).slice(0, MAX_ALLOWED);
  return { ...site, Allow, admitsLocal: true };
}

/** The engine passes IPv6 clients to a plain container, such as a trusted proxy, from its gateway. */
function engineGateways(view: View): string[] {
  const found = [...view.all("task")].flatMap(({ Publishing, NodeID = "", Spec }) =>
    (Publishing?.Ports.length ? Spec.Networks ?? [] : [])
      .flatMap(({ Target = "" }) => view.get("network", Target)?.Gateways?.[NodeID] ?? [])
  );
  return [...new Set(found)].sort();
}

const changesGateways = ({ table, object, previous }: Applied): boolean =>
  table === "network" || (table === "task" && !object.Publishing !== !previous?.Publishing);

function webAssignments(view: View, proxy: string, audience: Audience): Assignment[] {
  const { hasDashboard, obeysAllow } = audience;
  const { Web = {} } = clusterOf(view) ?? {};
  const account = Web.Accounts?.find(({ Authority }) => Authority === authorityOf(Web));
  const sites = [
    ...sitesOf(view, audience),
    ...(hasDashboard ? dashboardSites(view, audience) : []),
  ];
  const prefixes = sites.some(({ Allow }) => Allow?.includes(LOCAL)) &&
    mergedPrefixes([...view.all("node")].map(prefixesOf));
  const web: WebAssignment = {
    proxy,
    sites: sites.map(obeysAllow ? spelledOut : closedIfRestricted),
    ...(prefixes && { prefixes }),
    ...(sites.some(({ Allow }) => Allow) && {
      mesh: [...view.all("network")].filter(({ Spec }) => Spec.Ingress).map(subnetOf).filter(
        Boolean,
      )
        .concat(Web.TrustedProxies ? engineGateways(view) : []),
    }),
    ...(account ? { thumbprint: account.Thumbprint } : {}),
    ...(Web.Config === undefined ? {} : { config: Web.Config }),
    ...(Web.TrustedProxies ? { trusted: Web.TrustedProxies } : {}),
  };
  const certificates = [...view.all("certificate")].flatMap((one): Assignment[] => {
    const { ID: id, Chain, Key } = one;
    if (Chain === undefined || Key === undefined) return [];
    if (!hasDashboard && one.Spec.Name === Web.Dashboard?.Domain) return [];
    // If a wildcard certificate covers the host, omit the host's cluster-signed certificate.
    // Browsers do not trust the cluster's CA, yet HAProxy would prefer the cluster-signed
    // certificate because it matches the host name exactly.
    if (one.Signer === "cluster" && wildcardFor(view, one.Spec.Name)) return [];
    return [{ kind: "certificate", id, pem: `${Chain.trim()}\n${Key.trim()}\n` }];
  });
  return [{ kind: "web", id: proxy, web }, ...certificates.sort((a, b) => a.id < b.id ? -1 : 1)];
}

/**
 * True if the host's certificate has been issued, which usually takes only a moment. A new site is
 * sent to the proxies only together with its certificate, so that the proxies reload once instead
 * of twice.
 */
const hasCertificate = (view: View, host: string): boolean =>
  (view.byName("certificate", host) ?? wildcardFor(view, host))?.Chain !== undefined;

/** A name below a wildcard never waits for its certificate, or the wildcard would serve its pages. */
function isReady(view: View, { Host, Plain }: Domain): boolean {
  return Plain === true || hasCertificate(view, Host) ||
    hasCertificate(view, Host.replace(/^[^.]+(?=\.)/, "*"));
}

/** The one place where a proxy gets the logins and allowed addresses of a domain. */
function siteOf(
  view: View,
  { publicNode, entry }: Audience,
  owner: ExposedService,
  domain: ProtectedDomain,
): Omit<WebSite, "service" | "serviceId"> {
  const { kept: _kept, Allow: _allow, within, ...site } = domain;
  const isLocalHere = publicNode && isLocalAt(view, publicNode, owner, domain);
  const Allow = isLocalHere ? [LOCAL] : accessOf(domain);
  const blocked = entry ? blockedSubnets(view, owner, domain, entry) : [];
  return {
    ...site,
    ...(Allow && { Allow }),
    ...(blocked.length > 0 && { blocked }),
    ...(within?.Strip && { strippedPath: within.Path! }),
  };
}

function sitesOf(view: View, audience: Audience): WebSite[] {
  return domainsByService(view).flatMap(({ service, domains }) =>
    servable(domains).filter((domain) => isReady(view, domain)).map((domain) => ({
      ...siteOf(view, audience, service, domain),
      serviceId: service.ID,
      service: service.Spec.Name ?? service.ID,
      ...(isClosed(service) && { serviceId: NO_SERVICE, isClosed: true as const }),
    }))
  );
}

function dashboardSites(view: View, audience: Audience): WebSite[] {
  const domain = domainOfDashboard(view);
  if (!domain || !hasCertificate(view, domain.Host)) return [];
  return [{
    ...siteOf(view, audience, DASHBOARD_APP, domain),
    Scheme: "https",
    serviceId: DASHBOARD_ID,
    service: DASHBOARD_SERVICE,
  }];
}
