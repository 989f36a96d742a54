/** Answers `GET /fleet/disk-use`. Every node reads all folders for it. */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { compareText } from "@/src/base/compare_text.ts";
import { messageOf } from "@/src/base/errors.ts";
import { serviceOfSlot } from "@/src/core/data/location/slots.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { KERNEL_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import { dataParts, type MeasuredData } from "../disk_parts.core.ts";
import {
  DISK_KINDS,
  type DiskKind,
  type DiskPart,
  type DiskUseAnswer,
  sizesOfParts,
} from "../disk_use.model.ts";
import { measuredVolumes } from "./measured_volumes.ts";

/** The dashboard gives up on a request after 30 s. */
const TIMEOUT_MS = 25_000;

interface AskedNode {
  readonly id: string;
  readonly name: string;
  readonly isDown: boolean;
  /** The services that have tasks or copies there. */
  readonly services: readonly string[];
}

interface NodeAnswer {
  readonly parts: readonly DiskPart[];
  readonly copies: MeasuredData["Copies"];
  readonly problem?: string;
}

export const diskUseRoute: Route = route("GET /fleet/disk-use", "Measure what fills the disks", {
  right: "see",
  sight: "view",
  dashboard: "read-only",
  async serve(c, { backend, person }) {
    const isLimited = person?.hideOthers ?? false;
    const signal = AbortSignal.any([c.req.raw.signal, AbortSignal.timeout(TIMEOUT_MS)]);
    const { value: { nodes, visible } } = await backend.read((view) => ({
      nodes: [...view.all("node")].map((node) => askedNode(view, node))
        .sort((a, b) => compareText(a.name, b.name)),
      visible: new Set(Array.from(view.all("service"), ({ Spec }) => Spec.Name)),
    }), signal);
    const [data, answers] = await Promise.all([
      measuredVolumes(backend, { brief: false, onlyRecorded: isLimited }, signal),
      Promise.all(nodes.map((node) => askNode(backend, node, isLimited, signal))),
    ]);
    const all = [
      ...dataParts({ ...data, Copies: answers.flatMap(({ copies }) => copies) }),
      ...answers.flatMap(({ parts }) => parts),
    ];
    const byNode = Map.groupBy(all, ({ Node }) => Node);
    const answer: DiskUseAnswer = {
      Parts: all
        .map((part) => ({ ...part, Services: part.Services.filter((name) => visible.has(name)) }))
        .filter(({ Services }) => Services.length > 0),
      Nodes: isLimited
        ? []
        : nodes.map(({ name }) => ({ Node: name, Sizes: sizesOfParts(byNode.get(name) ?? []) })),
      Problems: [
        ...new Set([...data.Problems, ...answers.flatMap(({ problem }) => problem ?? [])]),
      ],
    };
    return c.json(answer);
  },
});

function askedNode(view: View, node: Node): AskedNode {
  const withTasks = [...view.tasksOfNode(node.ID)]
    .flatMap(({ ServiceID = "" }) => view.get("service", ServiceID)?.Spec.Name ?? []);
  const withCopies = [...view.all("volume")]
    .filter(({ Copies }) => Copies?.some(({ NodeID }) => NodeID === node.ID))
    .flatMap(({ Places }) => Places.flatMap(({ Users = [] }) => Users))
    .map(({ Slot }) => serviceOfSlot(Slot));
  const services = [...withTasks, ...withCopies];
  const isDown = node.Status.State === "down";
  return { id: node.ID, name: nodeName(node), isDown, services: [...new Set(services)] };
}

async function askNode(
  backend: Backend,
  node: AskedNode,
  isLimited: boolean,
  signal: AbortSignal,
): Promise<NodeAnswer> {
  if (node.isDown) return unmeasured(node, "it is down");
  try {
    const [uses, copies] = await Promise.all([
      callNode(nodeLink(backend), node.id, KERNEL_CALLS["container-disk"], {}, { signal }),
      callNode(nodeLink(backend), node.id, DATA_CALLS["copy-sizes"], {}, { signal }),
    ]);
    return {
      parts: uses.map((use) => ({ ...use, Node: node.name })),
      copies: copies.map(({ name, bytes }) => ({ Name: name, Node: node.name, Bytes: bytes })),
    };
  } catch (error) {
    if (signal.aborted) return unmeasured(node, "it does not answer in time");
    // The node's own words can be about any of its data.
    return unmeasured(node, isLimited ? "its data could not be measured" : messageOf(error));
  }
}

/** Parts without sizes, so that no sum with this node looks complete. */
function unmeasured({ name: Node, services: Services }: AskedNode, reason: string): NodeAnswer {
  const parts = (Object.keys(DISK_KINDS) as DiskKind[]).map((Kind) => ({ Kind, Node, Services }));
  return { parts, copies: [], problem: `${Node}: ${reason}` };
}
