/** Says what the gate (`model/upgrade/gate.ts`) holds up. */
import { mayManage } from "../../model/nodes/managers.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import type { Problem } from "../../model/problem.ts";
import { isShutOut } from "../../model/upgrade/format.ts";
import { differingManager, hasOtherVersion, UPGRADE_COMMAND } from "../../model/upgrade/gate.ts";
import type { View } from "../../model/view.ts";

/** A node that is down has that problem first. It gets this one when it returns. */
export function* versionChecks(view: View): Iterable<Problem> {
  const manager = differingManager(view);
  if (manager) {
    const effect =
      "the cluster takes no new work, makes no backups or copies, and starts no failover";
    return yield versionProblem(manager, effect);
  }
  for (const node of view.all("node")) {
    if (!hasOtherVersion(node) || node.Status.State !== "ready") continue;
    const effect = "it gets no new tasks, and its data gets no backups or copies";
    const isNoVoter = mayManage(node) && isShutOut(view, node);
    yield versionProblem(node, isNoVoter ? `it does not count as a manager, ${effect}` : effect);
  }
}

function versionProblem(node: Node, effect: string): Problem {
  return {
    Kind: "node-version",
    Severity: "warning",
    Subject: nodeName(node),
    Page: `#/node/${node.ID}`,
    Title: "An upgrade of fleet is not finished",
    Sentence: `it runs another version of fleet, so ${effect}; running apps keep running`,
    WayOut: UPGRADE_COMMAND,
    Next: { Aim: "To finish the upgrade", Command: UPGRADE_COMMAND },
  };
}
