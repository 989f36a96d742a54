/**
 * Compares who may open a service's domains in the store and in a node's proxy. A "mark" is a hash
 * of those rules, so a node's answer stays small and has no login's hash.
 */
import { fnv32 } from "@/src/base/fnv.ts";
import type { WebAssignment } from "@/src/model/calls/session.ts";
import { compareStates, isTerminal } from "@/src/model/tasks/task_state.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { proxyOf } from "@/src/model/domains/web_ports.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { DASHBOARD_SERVICE, wantedWeb } from "./web_assignments.ts";
import { domainOfDashboard, domainsOfService } from "../model/served_domains.ts";
import { accessOf } from "../model/local_names.ts";
import type { AccessMark } from "../model/proxy_calls.ts";

/** One mark for each service that has sites in `web`. */
export function accessMarks({ sites, trusted }: WebAssignment): AccessMark[] {
  return [...Map.groupBy(sites, ({ service }) => service)].map(([Service, ownSites]) => {
    const rules = ownSites.map((site) => {
      const { Host, Path, Logins, Allow, admitsLocal } = site;
      // The trusted proxies decide which address counts as the visitor's.
      return JSON.stringify([Host, Path, Logins, Allow, admitsLocal, Allow && trusted]);
    });
    // A node has the sites in another order than the leader.
    return { Service, Mark: fnv32(rules.sort().join()) };
  });
}

/** The stored rules of those services that have a login or allowed addresses, as texts by name. */
export function restrictions(view: View, serviceNames: readonly string[]): Map<string, string> {
  const trusted = clusterOf(view)?.Web?.TrustedProxies;
  const texts = new Map<string, string>();
  for (const name of serviceNames) {
    const rules = rulesOf(view, name);
    const isRestricted = rules.some(({ Logins, Allow }) => Logins?.length || Allow);
    if (isRestricted) texts.set(name, JSON.stringify([rules, trusted]));
  }
  return texts;
}

function rulesOf(view: View, name: string) {
  const service = view.byName("service", name);
  const ofDashboard = name === DASHBOARD_SERVICE ? domainOfDashboard(view) : undefined;
  const domains = [
    ...service ? domainsOfService(view, service) : [],
    ...ofDashboard ? [ofDashboard] : [],
  ];
  return domains.map((domain) => {
    const { Host, Path, Logins } = domain;
    return { Host, Path, Logins, Allow: accessOf(domain) };
  });
}

/** The nodes whose proxy runs or is starting, by their last reports. */
export function proxyNodes(view: View): Node[] {
  const tasks = [...view.tasksOfService(proxyOf(view)?.ID ?? "")].filter(({ Status }) =>
    !isTerminal(Status.State) && compareStates(Status.State, "starting") >= 0
  );
  const nodeIds = new Set(tasks.flatMap(({ NodeID }) => NodeID ?? []));
  return [...nodeIds].flatMap((id) => view.get("node", id) ?? []);
}

/**
 * The services that the node's proxy serves by other rules than the store has. A service that the
 * proxy does not know is safe, because no visitor reaches it there.
 */
export function outdatedServices(
  view: View,
  nodeId: string,
  serviceNames: readonly string[],
  reported: readonly AccessMark[],
): string[] {
  const web = wantedWeb(view, nodeId);
  // If the node should have no proxy, every service that it reports counts as outdated.
  const marks = web ? accessMarks(web) : [];
  const wanted = new Map(marks.map(({ Service, Mark }) => [Service, Mark]));
  const outdated = reported.filter(({ Service, Mark }) => wanted.get(Service) !== Mark);
  return serviceNames.filter((name) => outdated.some(({ Service }) => Service === name));
}
