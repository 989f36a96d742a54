import { FleetError, withCause } from "@/src/base/errors.ts";
import {
  DOMAIN_LABEL,
  freeDomains,
  isOnHost,
  needsProxy,
} from "@/src/model/domains/service_domains.ts";
import { OPENS_WEB, proxyOf, publishesWeb, WEB_PORTS } from "@/src/model/domains/web_ports.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { ensureIngress } from "@/src/core/control/networks.ts";
import { checkPublishedPorts } from "@/src/core/control/published_ports.ts";
import { waysAround } from "./allowed_clients.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import type { Settled } from "@/src/core/control/feature.ts";
import {
  PROXY_CONFIG,
  PROXY_FOLDER,
  PROXY_NAME,
  PROXY_SOCKETS,
} from "@/src/model/domains/proxy_folder.ts";
import { claimOf } from "@/src/model/domains/protected_domains.ts";
import { recordProtection } from "@/src/core/control/protections.ts";
import { keptWarnings } from "../model/kept_protection.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import { openPortWarnings } from "@/src/model/domains/open_ports.ts";
import { NS_PER_MS } from "@/src/base/duration.ts";

/** Long-term release of May 2025, maintained until 2030. */
const IMAGE = "haproxy:3.2-alpine";
const STOP_MS = 10_000;

type Context = Pick<ControlContext, "tx" | "newId">;

/**
 * Returns the domains that a new or updated service declares in its labels, and records their
 * protection. Creates the proxy service when the cluster gets its first domain.
 * @throws FleetError conflict if another service already uses a domain named in `fleet.domain`,
 * invalid if the service cannot have a domain
 */
export function settleDomains(
  { tx, newId }: Context,
  spec: ServiceSpec,
  id: string,
): Settled {
  const isOwn = ownLabel(spec.Labels, DOMAIN_LABEL) !== undefined;
  const { domains, remarks, taken } = freeDomains(tx, spec, id);
  if (isOwn && taken.length > 0) {
    throw new FleetError("conflict", `${taken[0]}: remove it there first`);
  }
  const warnings = [...remarks, ...taken];
  if (domains.length === 0) return { stored: {}, warnings };
  const hadProxy = proxyOf(tx) !== undefined;
  try {
    if (isOnHost(tx, spec)) {
      throw new FleetError(
        "invalid",
        "a service on network host or none cannot have a domain: the proxy reaches tasks by their own addresses",
      );
    }
    ensureProxy({ tx, newId }, spec, id);
  } catch (error) {
    // A problem with Traefik labels is only a warning, because a service with such labels must stay
    // deployable even if fleet cannot use the labels.
    if (isOwn || !(error instanceof FleetError)) throw error;
    return {
      stored: {},
      warnings: [...warnings, withCause("its labels for Traefik are ignored", error)],
    };
  }
  ensureIngress(tx, newId);
  if (!isOwn && !hadProxy) {
    warnings.push(`the labels for Traefik of ${spec.Name} start fleet's proxy, which ${OPENS_WEB}`);
  }
  const hadLogin = domains.map(domainName).filter((name) => tx.get("protection", name)?.Logins);
  const served = recordProtection(tx, claimOf(spec, domains));
  const lostLogin = served.filter((one) => !one.Logins && hadLogin.includes(domainName(one)));
  warnings.push(
    ...waysAround(served),
    ...openPortWarnings(spec, served),
    ...keptWarnings(served),
    ...lostLogin.map((domain) => `${domainName(domain)} no longer asks for a login`),
  );
  return { stored: { Domains: domains }, warnings };
}

/**
 * If `spec` publishes port 80 or 443, removes fleet's proxy to free the port. The proxy stays if
 * any service has the label `fleet.domain`, or the dashboard has a domain.
 *
 * Domains from Traefik labels do not keep the proxy, and are removed along with it. The reason is
 * that `spec` may be Traefik itself. Docker's client creates a stack's services in any order, so
 * the services with Traefik labels may have started fleet's proxy before Traefik is created.
 */
export function makeRoom({ tx }: Pick<ControlContext, "tx">, spec: ServiceSpec, id: string): void {
  const cluster = clusterOf(tx);
  const { ServiceID: proxy, ...web } = cluster?.Web ?? {};
  if (!cluster || proxy === undefined || id === proxy) return;
  if (!publishesWeb(spec.EndpointSpec?.Ports)) return;
  if (ownLabel(spec.Labels, DOMAIN_LABEL) !== undefined || needsProxy(tx, id)) return;
  const others = [...tx.all("service")].filter(({ ID }) => ID !== id);
  for (const { Domains, ...service } of others) if (Domains) tx.update("service", service);
  if (tx.get("service", proxy)) tx.remove("service", proxy);
  tx.update("cluster", { ...cluster, Web: web });
}

/**
 * Creates the proxy service unless it already exists. The proxy listens on ports 80 and 443 of all
 * nodes. `wanted` is the new spec of the service that needs the proxy.
 * @throws FleetError invalid if another service or `wanted` publishes one of the ports, conflict if
 * another service has the proxy's name
 */
export function ensureProxy({ tx, newId }: Context, wanted: ServiceSpec, wantedId: string): void {
  const cluster = clusterOf(tx);
  if (!cluster || proxyOf(tx)) return;
  const spec = proxySpec(tx.byName("network", "host")?.ID ?? "host");
  if (tx.byName("service", PROXY_NAME)) {
    throw new FleetError(
      "conflict",
      `domains need a service ${PROXY_NAME} of their own, and there is one already: remove it or give it another name`,
    );
  }
  const id = newId();
  // Check that the proxy's ports are free. Skip the service `wantedId`: its stored ports are being
  // replaced, and its new ports are checked below.
  checkPublishedPorts(tx, spec, wantedId);
  tx.create("service", {
    ID: id,
    Spec: spec,
    SpecVersion: { Index: 1 },
    Endpoint: { Spec: spec.EndpointSpec!, Ports: spec.EndpointSpec!.Ports! },
  });
  tx.update("cluster", { ...cluster, Web: { ...cluster.Web, ServiceID: id } });
  checkPublishedPorts(tx, wanted, wantedId);
}

/**
 * Returns the spec of the cluster's reverse proxy, which serves the domains of all services. The
 * proxy runs one task on every node. Users may change its image and its placement.
 */
export function proxySpec(hostNetwork: string): ServiceSpec {
  return {
    Name: PROXY_NAME,
    Labels: {},
    TaskTemplate: {
      ContainerSpec: {
        Image: IMAGE,
        Command: ["haproxy", "-W", "-db", "-S", `${PROXY_FOLDER}/${PROXY_SOCKETS.master},mode,600`],
        Args: ["-f", PROXY_CONFIG],
        // Only root may listen on ports 80 and 443 of the host. HAProxy's worker processes, which
        // talk to clients, drop root privileges.
        User: "0:0",
        // On this signal, HAProxy finishes open requests and accepts no new ones.
        StopSignal: "SIGUSR1",
        StopGracePeriod: STOP_MS * NS_PER_MS,
      },
      Networks: [{ Target: hostNetwork }],
    },
    Mode: { Global: {} },
    EndpointSpec: {
      Mode: "vip",
      Ports: WEB_PORTS.map((port) => ({
        Protocol: "tcp",
        TargetPort: port,
        PublishedPort: port,
        PublishMode: "host",
      })),
    },
  };
}
