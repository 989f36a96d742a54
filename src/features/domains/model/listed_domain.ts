import {
  authorityOf,
  type Certificate,
  isPublicHost,
  NO_AUTHORITY,
  type SIGNERS,
} from "./certificate.ts";
import { type Domain, domainName } from "@/src/model/domains/domain.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Service } from "@/src/model/services/service.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { hostProblems } from "./servable_domains.ts";
import { DASHBOARD_APP, dashboardOf } from "@/src/model/cluster/dashboard.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { type ExposedService, isPublicNode } from "@/src/model/ports/exposure.ts";
import { accessOf, isLocalAt } from "./local_names.ts";
import { domainOfDashboard, domainsByService } from "./served_domains.ts";
import { isRestricted } from "@/src/model/domains/protection.ts";
import { type Person, seesStack } from "@/src/model/access/person.ts";

/** A domain as the API shows it. */
export interface ListedDomain {
  readonly Name: string;
  /** Empty for the dashboard. */
  readonly ServiceID: string;
  readonly Service: string;
  readonly Port: number;
  /** The host that browsers are redirected to. */
  readonly To?: string;
  /** The addresses that may open it, also `private` and `local`; absent if all may. */
  readonly Allow?: readonly string[];
  /** The public nodes that serve it only to the local networks, by their names. */
  readonly LocalAt?: readonly string[];
  /** The proxy or the dashboard asks for a login. */
  readonly HasLogin?: true;
  /** Some of its protection is in no label, and stays until `fleet domain unprotect` ends it. */
  readonly IsKept?: true;
  /** No service has the name now. `Service` had it last, and the protection waits for the next. */
  readonly IsUnused?: true;
  /** The dashboard can change and remove it. Only the list of the API has this. */
  readonly CanChange?: true;
  /** Who signed the domain's certificate; absent without a certificate. */
  readonly Signer?: typeof SIGNERS[number];
  readonly Until?: string;
  /** What is wrong with the domain, and how to solve it. */
  readonly Problem?: string;
  /** Set for some kinds of `Problem`. */
  readonly Reason?: "closed-port" | "no-task" | "no-proxy" | "certificate-pending";
}

type Trouble = Pick<ListedDomain, "Problem" | "Reason"> | undefined;

const plain = (Problem: string | undefined): Trouble => Problem ? { Problem } : undefined;
const pending = (Problem: string): Trouble => ({ Problem, Reason: "certificate-pending" });

/** A certificate that expires within this time is overdue for renewal. */
const LATE_MS = 5 * 24 * 3_600_000;

/** All domains, sorted by name, each with its most serious problem. */
export function listDomains(view: View, nowMs: number): ListedDomain[] {
  const { Web = {} } = clusterOf(view) ?? {};
  const silence = proxyProblem(view, Web.ServiceID ?? "");
  const publicNodes = publicNodesOf(view);
  const found = domainsByService(view).flatMap(({ service, domains }) => {
    const invalid = hostProblems(domains);
    return domains.map((domain): ListedDomain => {
      const host = domain.within?.Host ?? domain.Host;
      const certificate = domain.Plain ? undefined : certificateFor(view, host);
      const problem = plain(invalid.get(domain.Host)) ?? silence ??
        (domain.To === undefined ? portProblem(view, service, domain.Port) : undefined) ??
        certificateProblem(view, host, { certificate, isPlain: domain.Plain, nowMs }) ??
        (domain.To === undefined ? taskProblem(view, service) : undefined);
      const Allow = accessOf(domain);
      return {
        Name: domainName(domain),
        ServiceID: service.ID,
        Service: service.Spec.Name ?? service.ID,
        Port: domain.Port,
        ...(domain.To === undefined ? {} : { To: domain.To }),
        ...(Allow && { Allow }),
        ...localAt(view, publicNodes, service, domain),
        ...(domain.Logins && { HasLogin: true }),
        ...(isRestricted(domain.kept) && { IsKept: true }),
        ...(certificate?.Signer ? { Signer: certificate.Signer } : {}),
        ...(certificate?.Until ? { Until: certificate.Until } : {}),
        ...problem,
      };
    });
  });
  return found.concat(dashboardDomain(view, nowMs) ?? []).sort((a, b) => a.Name < b.Name ? -1 : 1);
}

const publicNodesOf = (view: View): Node[] => [...view.all("node")].filter(isPublicNode);

function localAt(
  view: View,
  nodes: readonly Node[],
  owner: ExposedService,
  domain: Domain,
): Pick<ListedDomain, "LocalAt"> {
  const names = nodes.filter((node) => isLocalAt(view, node, owner, domain)).map(nodeName);
  return names.length > 0 ? { LocalAt: names.sort() } : {};
}

/** The protected names that no service has now, of the stacks that the person sees. */
export function unusedDomains(view: View, person: Person | undefined): ListedDomain[] {
  const served = domainsByService(view).flatMap(({ domains }) => domains.map(domainName));
  const inUse = new Set([...served, dashboardOf(view)?.Domain]);
  return [...view.all("protection")]
    .filter((row) => isRestricted(row) && !inUse.has(row.ID) && seesStack(person, row.Stack))
    .sort((a, b) => a.ID < b.ID ? -1 : 1)
    .map((row) => {
      const Allow = accessOf(row);
      return {
        Name: row.ID,
        ServiceID: "",
        Service: row.Service || "dashboard",
        Port: 0,
        ...(Allow && { Allow }),
        ...(row.Logins && { HasLogin: true }),
        IsKept: true,
        IsUnused: true,
      };
    });
}

export function dashboardDomain(view: View, nowMs: number): ListedDomain | undefined {
  const domain = domainOfDashboard(view);
  if (!domain) return undefined;
  const proxy = clusterOf(view)?.Web?.ServiceID ?? "";
  const { Host: Name, Port } = domain;
  const Allow = accessOf(domain);
  const certificate = certificateFor(view, Name);
  const problem = view.get("service", proxy)
    ? proxyProblem(view, proxy) ??
      certificateProblem(view, Name, { certificate, isPlain: false, nowMs })
    : plain("the cluster's proxy was removed: fleet ui enable brings it back");
  return {
    ...{ Name, ServiceID: "", Service: "dashboard", Port, HasLogin: true, ...(Allow && { Allow }) },
    ...localAt(view, publicNodesOf(view), DASHBOARD_APP, domain),
    ...(isRestricted(domain.kept) && { IsKept: true }),
    ...(certificate?.Signer ? { Signer: certificate.Signer } : {}),
    ...(certificate?.Until ? { Until: certificate.Until } : {}),
    ...problem,
  };
}

function proxyProblem(view: View, id: string): Trouble {
  const proxy = view.get("service", id);
  if (!proxy) {
    return plain("the cluster's proxy was removed: any update of the service brings it back");
  }
  for (const { Status } of view.tasksOfService(id)) {
    if (Status.State === "running") return undefined;
  }
  return { Problem: `no node answers: fleet service ps ${proxy.Spec.Name}`, Reason: "no-proxy" };
}

function taskProblem(view: View, { ID, Spec }: Service): Trouble {
  for (const { Status } of view.tasksOfService(ID)) {
    if (Status.State === "running") return undefined;
  }
  const Problem = `no task of service ${Spec.Name} runs: fleet service ps ${Spec.Name}`;
  return { Problem, Reason: "no-task" };
}

/** Says that the running tasks of a service do not listen on `port`, and where they do listen. */
function portProblem(view: View, service: Service, port: number): Trouble {
  const { Closed = [], Listening = [] } = service.SeenPorts ?? {};
  if (!Closed.includes(port) || taskProblem(view, service)) return undefined;
  const { Name } = service.Spec;
  const bound = Listening.find((socket) => socket.endsWith(`:${port}`));
  const others = Listening.length > 0 ? `only on ${Listening.join(", ")}` : "or on any other";
  const Problem = bound
    ? `service ${Name} listens on ${bound}, which the proxy cannot reach`
    : `nothing in service ${Name} listens on port ${port}, ${others}`;
  return { Problem, Reason: "closed-port" };
}

function certificateProblem(
  view: View,
  host: string,
  { certificate, isPlain = false, nowMs }: {
    readonly certificate: Certificate | undefined;
    readonly isPlain: boolean | undefined;
    readonly nowMs: number;
  },
): Trouble {
  if (isPlain) return undefined;
  if (!certificate?.Chain) {
    return plain(certificate?.Problem) ?? pending("its certificate is being made");
  }
  const { Signer, Until, Problem } = certificate;
  const leftMs = timeMs(Until) - nowMs;
  if (Signer === "own") {
    const word = leftMs < 0 ? "ended" : "ends";
    const end = `its certificate ${word} on ${Until?.slice(0, 10)}`;
    return leftMs > LATE_MS
      ? undefined
      : plain(`${end}: set a new one with fleet domain certificate`);
  }
  if (Signer === "cluster" && !isSignedHere(view, host)) {
    return plain(Problem) ?? pending("its public certificate is being ordered");
  }
  return leftMs > LATE_MS ? undefined : plain(Problem);
}

/** The certificate served for a host: the host's own certificate, or a wildcard certificate. */
function certificateFor(view: View, host: string): Certificate | undefined {
  const own = view.byName("certificate", host);
  if (own?.Chain && own.Signer !== "cluster") return own;
  const wildcard = wildcardFor(view, host);
  return wildcard ?? own;
}

/**
 * The wildcard certificate that covers a host. Cluster-signed certificates are ignored, because
 * browsers do not trust the cluster.
 */
export function wildcardFor(view: View, host: string): Certificate | undefined {
  if (host.startsWith("*.")) return undefined;
  const wildcard = view.byName("certificate", host.replace(/^[^.]+/, "*"));
  return wildcard?.Chain && wildcard.Signer !== "cluster" ? wildcard : undefined;
}

/** The hosts that the proxy answers over HTTPS. */
export function secureHosts(view: View): string[] {
  const dashboard = dashboardOf(view)?.Domain;
  const hosts = new Set(dashboard ? [dashboard] : []);
  for (const { Domains = [] } of view.all("service")) {
    for (const { Host, Plain } of Domains) if (!Plain) hosts.add(Host);
  }
  return [...hosts].sort();
}

/**
 * True if the host's certificates can only come from the cluster's own CA. This is the case if the
 * host name is private, or if the cluster uses no public certificate authority.
 */
export function isSignedHere(view: View, host: string): boolean {
  return !isPublicHost(host) || authorityOf(clusterOf(view)?.Web ?? {}) === NO_AUTHORITY;
}
