/**
 * Chooses the probes of a safe update. The new version must answer each probe that the old one
 * answered.
 */
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { domainsIfValid, domainsIn } from "@/src/model/domains/service_domains.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";
import type { View } from "@/src/model/view.ts";
import type { Probe } from "../job/model/update.ts";
import type { OwnPorts } from "../job/model/update_calls.ts";
import { servicesOf } from "../job/core/records.ts";

export const MAX_PROBES = 20;
/**
 * Ports that get only a connection. Servers of mail, databases and printers would log an HTTP
 * request as an error, ban its sender, or print it.
 */
// deno-fmt-ignore
const NOT_HTTP = new Set([
  21, 22, 25, 53, 110, 139, 143, 389, 445, 465, 515, 587, 636, 993, 995, 1433, 1883, 3306,
  5432, 5672, 6379, 8883, 9100, 11211, 27017,
]);

const probeAt = (Service: string, Port: number): Probe =>
  NOT_HTTP.has(Port) ? { Service, Port } : { Service, Port, Host: "localhost", Path: "/" };

/** One probe for each domain and published TCP port of the stack. */
export const probesOf = (view: View, stack: string): Probe[] =>
  servicesOf(view, stack).flatMap(probesOfService).slice(0, MAX_PROBES);

/** One probe for each port. A domain's probe wins, because it knows the host name and the path. */
export function probesOfService({ Spec, Domains = [] }: Service): Probe[] {
  const name = Spec.Name!;
  const ofDomains = Domains
    .filter((domain) => !domain.To) // A redirect never reaches the service.
    .map((domain) => probeOfDomain(name, domain));
  const ofPorts = (Spec.EndpointSpec?.Ports ?? [])
    .filter(({ Protocol = "tcp", TargetPort }) => Protocol === "tcp" && TargetPort)
    .map(({ TargetPort = 0 }) => probeAt(name, TargetPort));
  const byPort = Map.groupBy([...ofDomains, ...ofPorts], (probe) => probe.Port);
  return [...byPort.values()].map(([first]) => first!);
}

/** The ports to which the domains in `spec` would lead, if it were the service's spec. */
export function domainPorts(spec: ServiceSpec, { Domains, SeenPorts }: Service): number[] {
  // Without domains, any labels for Traefik are another proxy's.
  const options = { traefik: Domains !== undefined, defaultPort: SeenPorts?.Default };
  return domainsIfValid(() => domainsIn(spec, options))
    .filter(({ To }) => To === undefined)
    .map(({ Port }) => Port);
}

function probeOfDomain(
  serviceName: string,
  { Host, Path, Port, Strip, Scheme = "http" }: NonNullable<Service["Domains"]>[number],
): Probe {
  if (Scheme !== "http" && Scheme !== "https") return { Service: serviceName, Port };
  // With `Strip`, fleet's proxy removes the domain's path before the service gets a request.
  const pathAtService = Path && !Strip ? Path : "/";
  return { Service: serviceName, Port, Host: Host.replace("*", "www"), Path: pathAtService };
}

/**
 * Probes for the HTTP ports that a container exposes but fleet does not publish. Visitors can reach
 * such a port on the host's network, or through another proxy.
 */
export function exposedProbes(service: Service, { Listening, Exposed }: OwnPorts): Probe[] {
  const known = probesOfService(service).map(({ Port }) => Port);
  return Listening.filter((port) => port.endsWith("/tcp") && Exposed.includes(port))
    .map((port) => probeAt(service.Spec.Name!, parseInt(port)))
    .filter(({ Port, Host }) => Host !== undefined && !known.includes(Port));
}

/** A task of the service that runs now. */
export const servingTask = (view: View, service: string): Task | undefined =>
  [...view.tasksOfService(view.byName("service", service)?.ID ?? "")]
    .find(({ Status, DesiredState }) => isUp(Status) && DesiredState === "running");
