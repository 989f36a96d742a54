import { FAULT_KINDS, type FaultRule } from "../../base/fault_kinds.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import type { Problem } from "../../model/problem.ts";

/** A node gives only kinds and reasons, so it cannot put a command of its own into a way out. */
export function* faultsOf(node: Node): Iterable<Problem> {
  const reasons = node.Description?.Faults;
  if (!reasons) return;
  for (
    const [Kind, { sentence, wayOut, isError, title }] of Object.entries<FaultRule>(FAULT_KINDS)
  ) {
    const reason = reasons[Kind];
    if (reason === undefined) continue;
    yield {
      Kind,
      Severity: isError ? "error" : "warning",
      Title: title ?? "A machine reports a failure",
      Subject: nodeName(node),
      Sentence: reason ? `${sentence}: ${reason}` : sentence,
      WayOut: wayOut,
      Page: `#/node/${node.ID}`,
    };
  }
}
