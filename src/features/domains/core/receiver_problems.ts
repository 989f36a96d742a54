import { proxyOf } from "@/src/model/domains/web_ports.ts";
import { mayUseClear } from "@/src/model/networks/clear_paths.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { Problem } from "@/src/model/problem.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";
import type { View } from "@/src/model/view.ts";
import { portsOf } from "./receiver_assignments.ts";

/** The nodes whose broken receiver keeps the proxies of other nodes from their tasks. */
export function* receiverProblems(view: View): Iterable<Problem> {
  const proxies = [...view.tasksOfService(proxyOf(view)?.ID ?? "")]
    .filter(({ Status }) => isUp(Status));
  for (const node of view.all("node")) {
    const reason = node.Description?.Receiver?.Problem;
    if (!reason || node.Status.State !== "ready") continue;
    if (proxies.every(({ NodeID }) => NodeID === node.ID)) continue;
    const names = servicesWithDomains(view, node);
    if (names.length === 0) continue;
    const fate = mayUseClear(view, node) ? "are about to lose" : "cannot reach";
    yield {
      Kind: "domain-receiver",
      Severity: "error",
      Subject: nodeName(node),
      Title: "Domains do not reach a machine's apps",
      Sentence: `the proxies of other nodes ${fate} ${
        names.join(", ")
      }, because the container that decrypts their requests does not work: ${reason}`,
      WayOut: "mend this on the node, which needs the image of fleet-proxy; its agent tries again",
      Page: `#/node/${node.ID}`,
    };
  }
}

function servicesWithDomains(view: View, node: Node): string[] {
  const names = [...view.tasksOfNode(node.ID)]
    .filter(({ Status }) => isUp(Status))
    .flatMap(({ ServiceID = "" }) => view.get("service", ServiceID) ?? [])
    .filter((service) => portsOf(service).length > 0)
    .map(({ ID, Spec }) => Spec.Name ?? ID);
  return [...new Set(names)].sort();
}
