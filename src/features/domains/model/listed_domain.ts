import {
  authorityOf,
  type Certificate,
  isPublicHost,
  NO_AUTHORITY,
  type SIGNERS,
} from "./certificate.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Service } from "@/src/model/services/service.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { hostProblems } from "./servable_domains.ts";
import { dashboardOf } from "@/src/model/cluster/dashboard.ts";
import { accessOf } from "./local_names.ts";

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
  /** The proxy or the dashboard asks for a login. */
  readonly HasLogin?: true;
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
  const found = [...view.all("service")].flatMap((service) => {
    const invalid = hostProblems(service.Domains ?? []);
    return (service.Domains ?? []).map((domain): ListedDomain => {
      const certificate = domain.Plain ? undefined : certificateFor(view, domain.Host);
      const problem = plain(invalid.get(domain.Host)) ?? silence ??
        (domain.To === undefined ? portProblem(view, service, domain.Port) : undefined) ??
        certificateProblem(view, domain.Host, { certificate, isPlain: domain.Plain, nowMs }) ??
        (domain.To === undefined ? taskProblem(view, service) : undefined);
      const { Allow } = accessOf(view, { domain, spec: service.Spec });
      return {
        Name: domainName(domain),
        ServiceID: service.ID,
        Service: service.Spec.Name ?? service.ID,
        Port: domain.Port,
        ...(domain.To === undefined ? {} : { To: domain.To }),
        ...(Allow && { Allow }),
        ...(domain.Logins && { HasLogin: true }),
        ...(certificate?.Signer ? { Signer: certificate.Signer } : {}),
        ...(certificate?.Until ? { Until: certificate.Until } : {}),
        ...problem,
      };
    });
  });
  return found.concat(dashboardDomain(view, nowMs) ?? []).sort((a, b) => a.Name < b.Name ? -1 : 1);
}

export function dashboardDomain(view: View, nowMs: number): ListedDomain | undefined {
  const { Dashboard, ServiceID: proxy = "" } = clusterOf(view)?.Web ?? {};
  if (!Dashboard?.Domain) return undefined;
  const { Domain: Name, Port } = Dashboard;
  const { Allow } = accessOf(view, { domain: { ...Dashboard, Host: Name } });
  const certificate = certificateFor(view, Name);
  const problem = view.get("service", proxy)
    ? proxyProblem(view, proxy) ??
      certificateProblem(view, Name, { certificate, isPlain: false, nowMs })
    : plain("the cluster's proxy was removed: fleet ui enable brings it back");
  return {
    ...{ Name, ServiceID: "", Service: "dashboard", Port, HasLogin: true, ...(Allow && { Allow }) },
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
