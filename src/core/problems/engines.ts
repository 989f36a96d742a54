/** Tells a node that is silent because of its engine from a node whose agent has stopped. */
import { FAULT_KINDS } from "../../base/fault_kinds.ts";
import { nodeName } from "../../model/node.ts";
import type { Node } from "../../model/node.ts";
import type { Problem } from "../../model/problem.ts";

/** An agent with a frozen engine says so before it ends its session, and opens none until the thaw. */
export function engineProblem(node: Node): Problem | undefined {
  const Kind = "engine-frozen";
  if (node.Description?.Faults?.[Kind] === undefined) return undefined;
  return {
    Kind,
    Severity: node.Status.State === "down" ? "error" : "warning",
    Title: "Docker Engine is frozen",
    Subject: nodeName(node),
    Sentence: `by its agent's last report, ${FAULT_KINDS[Kind].sentence}`,
    WayOut: FAULT_KINDS[Kind].wayOut,
    Page: `#/node/${node.ID}`,
  };
}
