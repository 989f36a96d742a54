/** Checks the endpoint mode and the published ports in a service's spec. */
import type { PortConfig, ServiceSpec } from "./service_spec.ts";
import { areApart, portUses } from "../ports/port_clashes.ts";
import { badField } from "../field_error.ts";
import { checkPortCount } from "../ports/port_ranges.ts";

/** How often a service can publish one port, at different addresses. */
const MAX_PORT_USES = 16;

export function validateEndpoint(spec: ServiceSpec): void {
  const endpoint = spec.EndpointSpec;
  if (!endpoint) return;
  const mode = endpoint.Mode ?? "vip";
  if (mode !== "vip" && mode !== "dnsrr") {
    badField("EndpointSpec.Mode", `invalid mode "${mode}"; use vip or dnsrr`);
  }
  checkPortCount(endpoint.Ports);
  const seen: Record<string, Map<number, PortConfig[]>> = {};
  // The ports' addresses are read only if a number occurs twice.
  let useOf: ReturnType<typeof portUses> | undefined;
  function isApart(a: PortConfig, b: PortConfig): boolean {
    useOf ??= portUses(spec);
    return areApart(useOf(a), useOf(b));
  }
  for (const port of endpoint.Ports ?? []) {
    validatePort(port);
    const publish = port.PublishMode ?? "ingress";
    if (mode === "dnsrr" && publish === "ingress") {
      badField("EndpointSpec", "port published with ingress mode can't be used with dnsrr mode");
    }
    if (!port.PublishedPort) continue;
    const { Protocol = "tcp", PublishedPort: first, Count = 1 } = port;
    seen[Protocol] ??= new Map();
    const numbers = seen[Protocol];
    for (let number = first; number < first + Count; number++) {
      const others = numbers.get(number) ?? [];
      if (others.length >= MAX_PORT_USES || !others.every((other) => isApart(port, other))) {
        badField("EndpointSpec", `duplicate published ports provided: ${number}/${Protocol}`);
      }
      numbers.set(number, [...others, port]);
    }
  }
}

function validatePort(port: PortConfig): void {
  const protocol = port.Protocol ?? "tcp";
  if (!["tcp", "udp", "sctp"].includes(protocol)) {
    badPort(`invalid protocol "${protocol}"; use tcp, udp or sctp`);
  }
  if (!["ingress", "host"].includes(port.PublishMode ?? "ingress")) {
    badPort(`invalid publish mode "${port.PublishMode}"; use ingress or host`);
  }
  if (!port.TargetPort || port.TargetPort > 65535) {
    badPort(`the target port must be between 1 and 65535, not ${port.TargetPort ?? 0}`);
  }
  if ((port.PublishedPort ?? 0) > 65535) {
    badPort(`the published port must be at most 65535, not ${port.PublishedPort}`);
  }
  const { Count = 1, PublishedPort = 0, TargetPort } = port;
  if (Count === 0 || Math.max(PublishedPort, TargetPort) + Count > 65536) {
    badPort(`a range must have at least one port and end at 65535 at most, not Count ${Count}`);
  }
}

function badPort(problem: string): never {
  badField("EndpointSpec.Ports", problem);
}
