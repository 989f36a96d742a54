import { managerBelow, nodeLevel } from "../../model/levels.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { hasLocalMesh, MESH_LABEL, MESH_LEVEL } from "../../model/ports/node_mesh.ts";
import { type Check, fine, type Problem } from "../../model/problem.ts";
import { closingAdvice, isUndecided, textOfOffer } from "../../model/ports/public_port_warnings.ts";
import { publicOffers } from "../../model/ports/public_ports.ts";
import type { View } from "../../model/view.ts";

const about = (node: Node): Pick<Problem, "Subject" | "Page"> => (
  { Subject: nodeName(node), Page: `#/node/${node.ID}` }
);

/** The ports that public nodes offer for tasks elsewhere, and the nodes that have closed them. */
export function* publicPortChecks(view: View): Iterable<Check> {
  for (const offer of publicOffers(view, view.all("service"))) {
    if (offer.ports.length === 0) continue;
    const Sentence = `it offers ${textOfOffer(offer)}`;
    yield !isUndecided(offer) ? fine(nodeName(offer.node), Sentence) : {
      ...about(offer.node),
      Kind: "public-ports",
      // The internet reaches the task of a public node anyway.
      Severity: offer.leadsInside ? "warning" : "notice",
      Title: "A machine opens the apps of other machines to the internet",
      Sentence,
      WayOut: closingAdvice(offer.node),
    };
  }
  const closed = [...view.all("node")].filter((node) => node.Description && hasLocalMesh(node));
  const older = closed.length > 0 && managerBelow(view, "kernel", MESH_LEVEL);
  for (const node of closed) {
    const Sentence = older
      ? `its ports are open while manager ${nodeName(older)} leads, which ignores ${MESH_LABEL}`
      : nodeLevel(node, "kernel") < MESH_LEVEL &&
        `the ports of its own tasks are closed too, because its fleet does not know ${MESH_LABEL}`;
    yield !Sentence ? fine(nodeName(node), "its published ports lead only to its own tasks") : {
      ...about(node),
      Kind: "node-mesh",
      Severity: "error",
      Title: "A machine's setting needs a newer fleet",
      Sentence,
      WayOut: "fleet upgrade --all",
    };
  }
}
