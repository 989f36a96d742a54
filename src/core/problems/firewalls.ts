/** The ports that the firewall rules of a machine's owner do not guard as they guard Docker's. */
import {
  type GuardedPort,
  guardedPort,
  type PortRules,
  PROXY_PORTS,
} from "../../model/ports/guarded_port.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { hasLocalMesh } from "../../model/ports/node_mesh.ts";
import { portAddresses } from "../../model/ports/port_addresses.ts";
import { hasPort, spanText } from "../../model/ports/port_ranges.ts";
import { isLocalPort, sourceOf } from "../../model/ports/port_source.ts";
import type { Problem } from "../../model/problem.ts";
import { PROXY_NAME } from "../../model/domains/proxy_folder.ts";
import { servedPorts } from "../../model/ports/served_ports.ts";
import { ingressPorts, type Service } from "../../model/services/service.ts";
import { domainsIfValid, domainsIn, isOnHost } from "../../model/domains/service_domains.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { View } from "../../model/view.ts";
import { portsForEngine } from "../../model/ports/publishing.ts";
import { isPlain } from "../../model/containers/plain.ts";
import { isGuardOf } from "../../model/ports/guarding_nodes.ts";

const MAX_NAMED_PORTS = 20;

export interface ServicePort {
  readonly service: string;
  readonly port: GuardedPort;
  /** Whether nodes without a task answer too. */
  readonly isEverywhere: boolean;
  /** The ids of the nodes whose firewalls guard the port everywhere. Absent for a planned service. */
  readonly guards?: readonly string[];
  /** Set for a planned service that gets a plain task. */
  readonly plain?: Pick<Service, "Spec" | "Endpoint">;
}

/** A node's answer, with one entry for each port. */
export interface NodeRules {
  readonly node: Node;
  readonly rules: readonly PortRules[];
}

const OF_PROXY: readonly ServicePort[] = PROXY_PORTS.map((port) => (
  { service: PROXY_NAME, port, isEverywhere: false }
));

const hasDomains = (spec: ServiceSpec): boolean =>
  domainsIfValid(() => domainsIn(spec, { traefik: true })).length > 0;

/** The service's ports that other machines can reach. */
export function reachablePorts(
  view: View,
  service: Pick<Service, "Spec" | "Endpoint"> & { readonly ID?: string },
): readonly ServicePort[] {
  const { ID, Spec } = service;
  if (Spec.Name === PROXY_NAME) return OF_PROXY;
  // Without a network, a task is on the engine's own bridge, where all rules for Docker apply.
  const hasNetwork = Spec.TaskTemplate?.Networks?.length || Spec.Networks?.length ||
    ingressPorts(Spec).length || hasDomains(Spec);
  if (!hasNetwork || isOnHost(view, Spec)) return [];
  const addressesOf = portAddresses(Spec);
  const guards = ID === undefined
    ? undefined
    : [...view.all("node")].filter((node) => isGuardOf(view, { ID, Spec }, node)).map(({ ID }) =>
      ID
    );
  return servedPorts(service).flatMap((config): ServicePort[] => {
    const { PublishedPort: published, TargetPort: target, Count: count } = config;
    if (!published || !target) return [];
    const protocol = (config.Protocol || "tcp") as GuardedPort["protocol"];
    const [addresses, source] = [addressesOf(config), sourceOf(Spec, published)];
    const port = guardedPort({ protocol, published, target, count, addresses, source });
    return !port ? [] : [{
      service: Spec.Name ?? "",
      port: config.PublishMode === "host" ? { ...port, kind: "engine" } : port,
      isEverywhere: !addresses && !isLocalPort(Spec, config),
      ...(guards && { guards }),
    }];
  });
}

/** The port as the firewall of each node meets it: the engine has the ports of a plain task. */
export function portByNode(
  view: View,
  { service, port, plain }: ServicePort,
): (node: Node) => GuardedPort {
  const tasks = [...view.tasksOfService(view.byName("service", service)?.ID ?? "")]
    .filter(({ NodeID, DesiredState }) => NodeID && DesiredState === "running");
  const byNode = Map.groupBy(tasks, ({ NodeID }) => NodeID);
  const isAlone = view.count("node") === 1;
  return (node) => {
    const own = byNode.get(node.ID) ?? [];
    // A planned task stays on its node, and a first one is only certain with a single node.
    const ports = plain && (own.length > 0 || isAlone)
      ? portsForEngine(plain, node)
      : own.flatMap(({ Publishing }) => Publishing?.Ports ?? []);
    return hasPort(ports, port.protocol, port.published) ? { ...port, kind: "engine" } : port;
  };
}

/** The ports of services that are about to be deployed, with the proxy's if they have domains. */
export function plannedPorts(view: View, specs: readonly ServiceSpec[]): ServicePort[] {
  return [
    ...specs.flatMap((Spec) => {
      const service = { Spec, Endpoint: { Ports: Spec.EndpointSpec?.Ports ?? [] } };
      const form = isPlain(Spec) && { plain: service };
      return reachablePorts(view, service).map((port) => ({ ...port, ...form }));
    }),
    ...specs.some(hasDomains) ? OF_PROXY : [],
  ];
}

/** Those of the {@link plannedPorts} that the services do not have yet. */
export function newPorts(view: View, specs: readonly ServiceSpec[]): ServicePort[] {
  const present = specs.flatMap(({ Name = "" }) => view.byName("service", Name)?.Spec ?? []);
  const keyOf = ({ plain: _, ...port }: ServicePort): string => JSON.stringify(port);
  const had = new Set(plannedPorts(view, present).map(keyOf));
  return plannedPorts(view, specs).filter((one) => !had.has(keyOf(one)));
}

const CAUSES: Readonly<Record<PortRules["Gaps"][number]["Cause"], readonly [string, string]>> = {
  forward: [
    "their other rules need the chain FORWARD in place of INPUT",
    "write the ban for DOCKER-USER too",
  ],
  ipvs: [
    "IPVS takes their packets through the chain INPUT",
    "write the rule for INPUT too, with the published port and without -d or -o, or start the agent with --mesh-backend nftables, after which INPUT and ufw close no published port",
  ],
  socket: [
    "a program of the machine answers for domains, IPv6 and source=proxy",
    "write the rule for the chain INPUT too, with the published port and without -d or -o; if they are for everybody, allow them before that rule, as ufw route allow does",
  ],
  closed: [
    "IPVS takes their packets through the chain INPUT, which Docker's own ports skip",
    "open each one, as with ufw allow PORT, or publish it at 127.0.0.1 if it is only for this machine",
  ],
  network: [
    "it names another network than theirs",
    "if it is meant for them, repeat it with -o fl-+ in place of its -d or -o",
  ],
};

function portsText(ports: readonly ServicePort[]): string {
  const named = ports.slice(0, MAX_NAMED_PORTS).map(({ service, port }) =>
    `${spanText(port.published, port.count)}/${port.protocol} (${service})`
  );
  const more = ports.length - named.length;
  return named.join(", ") + (more > 0 ? ` and ${more} more` : "");
}

const problem = (node: Node, Sentence: string, WayOut: string): Problem => (
  {
    Kind: "firewall-rule",
    Severity: "warning",
    Title: "A firewall rule misses published ports",
    Subject: nodeName(node),
    Page: `#/node/${node.ID}`,
    Nodes: [nodeName(node)],
    Sentence,
    WayOut,
  }
);

/** @param showsRules whether the person may read the machines' rules */
export function firewallProblems(
  ports: readonly ServicePort[],
  answers: readonly NodeRules[],
  showsRules: boolean,
): Problem[] {
  const ruleText = (rule = ""): string =>
    showsRules ? `the firewall rule "${rule}"` : "a firewall rule";
  // The rules of an app's own machine hold on all nodes. Those of another machine do not.
  const isUnguarded = ({ guards = [] }: ServicePort, i: number): boolean =>
    guards.length > 0 &&
    !answers.some(({ node, rules }) => guards.includes(node.ID) && rules[i]?.Blocker);
  return answers.flatMap(({ node, rules }) => {
    const gaps = ports.flatMap((port, i) => rules[i]?.Gaps.map((gap) => ({ ...gap, port })) ?? []);
    const missed = [...Map.groupBy(gaps, ({ Cause, Rule }) => Cause + ruleText(Rule)).values()]
      .map((same) => {
        const [why, wayOut] = CAUSES[same[0]!.Cause];
        const named = portsText([...new Set(same.map(({ port }) => port))]);
        const effect = same[0]!.Cause === "closed" ? "closes" : "does not act as written on";
        const sentence = `${
          ruleText(same[0]!.Rule)
        } ${effect} these ports, because ${why}: ${named}`;
        return problem(node, sentence, wayOut);
      });
    const bare = hasLocalMesh(node) ? [] : ports.flatMap((port, i) => {
      const other = answers.find((one) => one.rules[i]?.Blocker);
      return other && port.isEverywhere && isUnguarded(port, i) && rules[i]?.IsFiltered === false
        ? [{ port, by: `${ruleText(other.rules[i]!.Blocker)} on ${nodeName(other.node)}` }]
        : [];
    });
    const around = [...Map.groupBy(bare, ({ by }) => by)].map(([by, same]) =>
      problem(
        node,
        `it lets everybody reach ports that ${by} guards: ${
          portsText(same.map(({ port }) => port))
        }`,
        "add the rule on the machine of these apps, and it holds on all nodes",
      )
    );
    return [...missed, ...around];
  });
}
