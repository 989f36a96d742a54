/** Runs one round of probes from this manager, for a request or for the leader's loop. */
import {
  askForRules,
  type FirewallQuestions,
  firewallQuestions,
} from "@/src/api/node_firewalls.ts";
import { firewallProblems, reachablePorts } from "@/src/core/problems/firewalls.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { CLUSTER_DEFAULTS } from "@/src/model/cluster/cluster.ts";
import type { Managers } from "@/src/model/cluster/tolerance.ts";
import { compareText } from "@/src/base/compare_text.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { Check } from "@/src/model/problem.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { checkMachines } from "./model/check_machines.ts";
import { uncheckedFirewall } from "./model/kinds.ts";
import type { Ask, Machine } from "./model/machine.ts";

/** A node gives up its own checks after a minute. */
const CALL_MS = 90_000;

interface Targets {
  readonly machines: readonly Machine[];
  readonly dataPort: number;
  readonly firewalls: FirewallQuestions;
}

/** The ready nodes, and this manager in any case. */
export function targetsOf(view: View, { managers, selfId }: Managers): Targets {
  const machines = [...view.all("node")].map((node) => ({
    id: node.ID,
    name: nodeName(node),
    isReady: node.Status.State === "ready",
    addr: node.Status.Addr ?? "",
    managerAddr: managers.find(({ nodeId }) => nodeId === node.ID)?.addr,
  }));
  const ports = [...view.all("service")].flatMap((service) => reachablePorts(view, service));
  return {
    machines: machines.filter(({ id, isReady }) => isReady || id === selfId)
      .sort((a, b) => compareText(a.name, b.name)),
    dataPort: clusterOf(view)?.DataPathPort || CLUSTER_DEFAULTS.dataPathPort,
    firewalls: firewallQuestions(view, ports),
  };
}

export interface Round {
  /** The results as every role may see them. */
  readonly checks: readonly Check[];
  /** The same results for an administrator, with the text of the firewall rules. */
  readonly withRules: readonly Check[];
}

export async function probeCluster(
  link: NodeLink,
  { machines, dataPort, firewalls }: Targets,
  { signal, measuresDisks }: { readonly signal: AbortSignal; readonly measuresDisks: boolean },
): Promise<Round> {
  const ask: Ask = (nodeId, call, args) =>
    callNode(link, nodeId, { ...call, timeoutMs: CALL_MS } as typeof call, args, { signal });
  const ofMachines = await checkMachines({ ask, now: Date.now, measuresDisks }, machines, dataPort);
  const { answers, Unchecked } = await askForRules(link, firewalls, signal);
  signal.throwIfAborted();
  const common = [...ofMachines, ...Unchecked.map(uncheckedFirewall)];
  return {
    checks: [...common, ...firewallProblems(firewalls.ports, answers, false)],
    withRules: [...common, ...firewallProblems(firewalls.ports, answers, true)],
  };
}
