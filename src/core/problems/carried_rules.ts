/** Tells for which ports the firewall of an app's machine holds on the other nodes. */
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { OPEN_LABEL } from "../../model/ports/exposure.ts";
import { carriedBlocks } from "../../model/ports/guarding_nodes.ts";
import { portsText } from "../../model/ports/public_ports.ts";
import { servedPorts } from "../../model/ports/served_ports.ts";
import { type Check, fine, type Problem } from "../../model/problem.ts";
import { meshedServices, nodesThatBlock } from "../../model/relations.ts";
import type { View } from "../../model/view.ts";

/** Each of these nodes costs a pass over all services. */
const MAX_NODES = 32;

export function* carriedRuleChecks(view: View): Iterable<Check> {
  if ([...nodesThatBlock(view)].length === 0) return;
  const ports = [...meshedServices(view)].flatMap((service) =>
    servedPorts(service).filter(({ PublishMode }) => PublishMode !== "host")
      .map((port) => ({ service, port }))
  );
  for (const entry of [...view.all("node")].slice(0, MAX_NODES)) {
    const blocks = ports.flatMap(({ service, port }) =>
      carriedBlocks(view, service, port, entry).map((block) => ({ ...block, service, port }))
    );
    for (const [guard, own] of Map.groupBy(blocks, (block) => block.guard)) {
      yield fine(
        nodeName(entry),
        `the firewall of ${nodeName(guard)} holds here too: ${portsText(own)}`,
      );
      const inDoubt = own.filter(({ isInDoubt }) => isInDoubt);
      if (inDoubt.length > 0) yield unreadRule(entry, guard, portsText(inDoubt));
    }
  }
}

const unreadRule = (entry: Node, guard: Node, ports: string): Problem => ({
  Kind: "firewall-rule",
  Severity: "notice",
  Title: "A machine refuses clients for the firewall of another",
  Subject: nodeName(entry),
  Page: `#/node/${entry.ID}`,
  Sentence: `it refuses every client that the firewall of ${
    nodeName(guard)
  } may block, because a rule there asks for more than addresses, as an ipset or a rate limit does: ${ports}`,
  WayOut: `add the same rules on ${nodeName(entry)}, or give the service the label ${OPEN_LABEL}=${
    nodeName(entry)
  }`,
});
