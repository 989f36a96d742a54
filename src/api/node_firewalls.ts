import { messageOf } from "../base/errors.ts";
import { runPool } from "../base/worker_pool.ts";
import {
  firewallProblems,
  type NodeRules,
  portByNode,
  type ServicePort,
} from "../core/problems/firewalls.ts";
import { callNode, type NodeLink } from "../model/calls/call_node.ts";
import type { FirewallFindings, PortRules } from "../model/ports/guarded_port.ts";
import { KERNEL_CALLS } from "../model/calls/kernel_calls.ts";
import { subnetOf } from "../model/networks/network.ts";
import { type Node, nodeName } from "../model/nodes/node.ts";
import { ingressNetwork } from "../model/relations.ts";
import type { View } from "../model/view.ts";
import { nodeLink } from "./node_answer.ts";
import type { RouteParts } from "./routes/parts.ts";

const CALL = KERNEL_CALLS.firewall;
const PORTS_PER_CALL = 50;
const MAX_PORTS = 1_000;
const NODES_AT_ONCE = 32;

/** Asks the ready nodes what the firewall rules of their owners mean for some ports. */
export async function askFirewalls(
  { own, person }: Pick<RouteParts, "own" | "person">,
  portsOf: (view: View) => readonly ServicePort[],
  signal: AbortSignal,
): Promise<FirewallFindings> {
  const { value: questions } = await own.read(
    (view) => firewallQuestions(view, portsOf(view)),
    signal,
  );
  const { answers, Unchecked } = await askForRules(nodeLink(own), questions, signal);
  const showsRules = !person || person.role === "administrator";
  return { Problems: firewallProblems(questions.ports, answers, showsRules), Unchecked };
}

export interface FirewallQuestions {
  readonly ports: readonly ServicePort[];
  /** For each port, how a node's firewall meets it. */
  readonly ways: readonly ReturnType<typeof portByNode>[];
  readonly nodes: readonly Node[];
  readonly subnets: readonly string[];
}

export function firewallQuestions(view: View, allPorts: readonly ServicePort[]): FirewallQuestions {
  const ports = allPorts.slice(0, MAX_PORTS);
  const ingress = ingressNetwork(view);
  return {
    ports,
    ways: ports.map((port) => portByNode(view, port)),
    nodes: [...view.all("node")].filter((one) => one.Status.State === "ready"),
    subnets: ingress ? [subnetOf(ingress)] : [],
  };
}

export async function askForRules(
  link: NodeLink,
  { ports, ways, nodes, subnets }: FirewallQuestions,
  signal: AbortSignal,
): Promise<{ answers: NodeRules[]; Unchecked: FirewallFindings["Unchecked"] }> {
  const Unchecked: FirewallFindings["Unchecked"][number][] = [];
  const answers = await runPool(
    nodes,
    { limit: NODES_AT_ONCE },
    async (node): Promise<NodeRules> => {
      const rules: PortRules[] = [];
      try {
        for (let first = 0; first < ports.length; first += PORTS_PER_CALL) {
          const some = ways.slice(first, first + PORTS_PER_CALL).map((on) => on(node));
          rules.push(
            ...await callNode(link, node.ID, CALL, { ports: some, subnets }, { signal }),
          );
        }
      } catch (error) {
        signal.throwIfAborted();
        Unchecked.push({ Node: nodeName(node), Reason: messageOf(error) });
      }
      return { node, rules };
    },
  );
  return { answers, Unchecked };
}
