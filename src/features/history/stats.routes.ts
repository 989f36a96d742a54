import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { looseBoolean } from "@/src/api/routes/query.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { compareText } from "@/src/base/compare_text.ts";
import { messageOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { KERNEL_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { NodeUsage } from "@/src/model/nodes/node_usage.ts";
import { appOf } from "./model/apps.ts";
import type { NodeStats, Stats } from "./model/stats.ts";

const TIMEOUT_MS = 8_000;
const QUICK_TIMEOUT_MS = 2_500;

/** With `quick`, CPU is an average over up to five minutes, and nodes get less time to answer. */
export const statsRoute: Route = route("GET /fleet/stats", "Measure what services and nodes use", {
  right: "see",
  sight: "view",
  dashboard: "read-only",
  query: { quick: looseBoolean },
  async serve(c, { backend, query: { quick } }) {
    const { value } = await backend.read((view) => ({
      nodes: [...view.all("node")],
      services: [...view.all("service")].map(({ ID, Spec }) => {
        const running = [...view.tasksOfService(ID)].filter(({ Status, DesiredState }) =>
          Status.State === "running" && DesiredState !== "shutdown"
        );
        return { ID, Spec, nodes: new Set(running.map(({ NodeID }) => NodeID)) };
      }),
    }), c.req.raw.signal);
    const timeout = AbortSignal.timeout(quick ? QUICK_TIMEOUT_MS : TIMEOUT_MS);
    const signal = AbortSignal.any([c.req.raw.signal, timeout]);
    const answers = await Promise.all(value.nodes.map((one) => ask(backend, one, quick, signal)));
    answers.sort((a, b) => compareText(a.node.Name, b.node.Name));
    const silent = answers.filter(({ node }) => !node.Used).map(({ node }) => node);
    const used = Map.groupBy(
      answers.flatMap(({ node, services }) => services.map((one) => ({ ...one, Node: node.Name }))),
      ({ ID }) => ID,
    );
    const stats: Stats = {
      Nodes: answers.map(({ node }) => node),
      Services: value.services.map(({ ID, Spec, nodes }) => ({
        ID,
        Name: Spec.Name ?? "",
        App: appOf(Spec),
        Nodes: (used.get(ID) ?? []).map(({ ID: _, Node, ...figures }) => ({ Node, ...figures })),
        Missing: silent.filter((node) => nodes.has(node.ID)).map(({ Name }) => Name),
      })).sort((a, b) => compareText(a.Name, b.Name)),
    };
    return c.json(stats);
  },
});

async function ask(
  backend: Backend,
  node: Node,
  isQuick: boolean,
  signal: AbortSignal,
): Promise<{ node: NodeStats; services: NodeUsage["Services"] }> {
  const { NanoCPUs: CpuTotal = 0, MemoryBytes: MemoryTotal = 0 } = node.Description?.Resources ??
    {};
  const own = { ID: node.ID, Name: nodeName(node), CpuTotal, MemoryTotal };
  const without = (Problem: string) => ({ node: { ...own, Problem }, services: [] });
  if (node.Status.State === "down") return without("it is down");
  try {
    const { Services, ...Used } = await callNode(nodeLink(backend), node.ID, KERNEL_CALLS.usage, {
      quick: Number(isQuick),
    }, { signal });
    return { node: { ...own, Used }, services: Services };
  } catch (error) {
    return without(signal.aborted ? "it does not answer in time" : messageOf(error));
  }
}
