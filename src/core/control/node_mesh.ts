/** The check of the label `fleet.mesh`, and how a join sets it. */
import { FleetError } from "../../base/errors.ts";
import { otherSpelling, withOwnLabel } from "../../model/labels/own_labels.ts";
import type { Node } from "../../model/nodes/node.ts";
import {
  type JoinPreview,
  MESH_LABEL,
  meshOf,
  type PublicPorts,
} from "../../model/ports/node_mesh.ts";
import { publicPortList } from "../../model/ports/public_ports.ts";
import type { View } from "../../model/view.ts";

type Labels = Readonly<Record<string, string>>;

const valuesIn = (labels: Labels = {}): string =>
  [...new Set([MESH_LABEL, otherSpelling(MESH_LABEL)].flatMap((name) => labels[name] ?? []))]
    .map((value) => JSON.stringify(value)).join(" and ");

/**
 * Checks the new labels of a node, or without `node`, those of a join token.
 * @throws FleetError invalid
 */
export function checkMeshLabel(labels: Labels | undefined, node?: Node): void {
  const values = valuesIn(labels);
  if (values === "" || values === valuesIn(node?.Spec.Labels)) return;
  if (values === JSON.stringify(meshOf(labels))) return;
  throw new FleetError(
    "invalid",
    `label ${MESH_LABEL} is ${values}: give it one value, local or all`,
  );
}

/** A node that is not in the cluster yet. `labels` are those of its token. */
export interface Joiner {
  readonly labels: Labels;
  readonly internetAddrs: readonly string[];
  readonly choice?: PublicPorts | undefined;
}

/** The new node's labels. The choice counts on a public node, and never opens what a token closes. */
export function labelsOfJoiner({ labels, internetAddrs, choice }: Joiner): Labels {
  if (!choice || internetAddrs.length === 0 || meshOf(labels) === "local") return labels;
  return withOwnLabel(labels, MESH_LABEL, choice === "close" ? "local" : "all");
}

export function previewJoin(view: View, joiner: Joiner): JoinPreview {
  const [address] = joiner.internetAddrs;
  if (address === undefined) return { Offers: [] };
  const { open } = publicPortList(view, {
    ID: "",
    Version: { Index: 0 },
    CreatedAt: "",
    UpdatedAt: "",
    Role: "worker",
    Spec: { Labels: labelsOfJoiner(joiner) },
    Status: { State: "unknown" },
    Description: { Overlay: { InternetAddrs: [...joiner.internetAddrs] } },
  });
  return { Offers: open ? [`the new node would answer at ${address} for ${open}`] : [] };
}
