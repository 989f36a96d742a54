/**
 * Lists the projects that Docker Compose still has on any node, so that people see what `fleet up`
 * can take over. A node that does not answer in time is reported as silent.
 */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { compareText } from "@/src/base/compare_text.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { listedProject } from "./core/compose_projects.ts";
import {
  type ComposeProject,
  type ComposeProjects,
  MAX_PROJECTS,
  TAKEOVER_CALLS,
} from "./compose_projects.model.ts";

/** The time for the answers of all nodes together. */
const ASK_TIMEOUT_MS = 5_000;
const NODES_AT_ONCE = 16;

/** Asks each node for the projects that Docker Compose has there. @throws the signal's reason */
export async function composeProjects(
  backend: Backend,
  requestSignal: AbortSignal,
): Promise<ComposeProjects> {
  const { value: nodes } = await backend.read((view) => [...view.all("node")], requestSignal);
  const signal = AbortSignal.any([requestSignal, AbortSignal.timeout(ASK_TIMEOUT_MS)]);
  const reachable = nodes.filter(({ Status }) => Status.State !== "down");
  const Projects: ComposeProject[] = [];
  const silent = new Set(nodes);
  await runPool(reachable, { limit: NODES_AT_ONCE, signal }, async (node) => {
    const call = TAKEOVER_CALLS["compose-projects"];
    const found = await callNode(nodeLink(backend), node.ID, call, {}, { signal })
      .catch(() => undefined);
    if (!found) return;
    silent.delete(node);
    for (const project of found.slice(0, MAX_PROJECTS)) Projects.push(listedProject(project, node));
  });
  requestSignal.throwIfAborted();
  Projects.sort((a, b) => compareText(a.Name, b.Name) || compareText(a.Node, b.Node));
  return { Projects, Silent: [...silent].map(nodeName).sort() };
}
