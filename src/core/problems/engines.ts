/** Tells a node that is silent because of its engine from a node whose agent has stopped. */
import { ENGINE_GONE, type EngineGone, FAULT_KINDS } from "../../base/fault_kinds.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import type { Problem } from "../../model/problem.ts";

const TITLES: Readonly<Record<EngineGone, string>> = {
  "engine-frozen": "Docker Engine is frozen",
  "engine-stopped": "Docker Engine is stopped",
};

/** An agent says what has happened to its engine before it ends its session. */
export function engineProblem(node: Node): Problem | undefined {
  const Kind = ENGINE_GONE.find((kind) => node.Description?.Faults?.[kind] !== undefined);
  if (Kind === undefined) return undefined;
  return {
    Kind,
    Severity: node.Status.State === "down" ? "error" : "warning",
    Title: TITLES[Kind],
    Subject: nodeName(node),
    Sentence: `by its agent's last report, ${FAULT_KINDS[Kind].sentence}`,
    Plain: FAULT_KINDS[Kind].sentence,
    ...(Kind === "engine-stopped" && {
      Next: { Aim: `To start it, type on ${nodeName(node)}`, Command: "systemctl start docker" },
    }),
    WayOut: FAULT_KINDS[Kind].wayOut,
    Page: `#/node/${node.ID}`,
  };
}
