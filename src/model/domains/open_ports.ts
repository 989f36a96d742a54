/** Only the proxy asks for a login, so a published port of the same program bypasses it. */
import { type Domain, domainName } from "./domain.ts";
import { isLoopback, portAddresses } from "../ports/port_addresses.ts";
import type { Problem } from "../problem.ts";
import type { ServiceSpec } from "../services/service_spec.ts";

const WAY_OUT = "remove it from the service's ports, or publish it on 127.0.0.1";

/** One sentence for each port at which other machines reach the pages of a domain with a login. */
function bypasses(spec: ServiceSpec, domains: readonly Domain[]): string[] {
  const guarded = domains.filter(({ Logins, To }) => Logins && To === undefined);
  if (guarded.length === 0) return [];
  const addressesOf = portAddresses(spec);
  return (spec.EndpointSpec?.Ports ?? []).flatMap((port) => {
    const { Protocol = "tcp", TargetPort = 0, PublishedPort, Count = 1 } = port;
    if (Protocol !== "tcp" || addressesOf(port)?.every(isLoopback)) return [];
    const domain = guarded.find(({ Port }) => Port >= TargetPort && Port < TargetPort + Count);
    if (!domain) return [];
    const which = PublishedPort
      ? `port ${PublishedPort + domain.Port - TargetPort}`
      : `the published port for ${domain.Port}`;
    return `${which} opens ${spec.Name} without the login of ${domainName(domain)}`;
  });
}

export const openPortWarnings = (spec: ServiceSpec, domains: readonly Domain[]): string[] =>
  bypasses(spec, domains).map((sentence) => `${sentence}: ${WAY_OUT}`);

export function openPortProblems(spec: ServiceSpec, domains: readonly Domain[]): Problem[] {
  const sentences = bypasses(spec, domains);
  if (sentences.length === 0) return [];
  return [{
    Kind: "domain-login-bypassed",
    Severity: "warning",
    Subject: `service ${spec.Name}`,
    Title: "An app is open without its login",
    Sentence: sentences.join("; "),
    WayOut: WAY_OUT,
    Page: "#/domains",
  }];
}
