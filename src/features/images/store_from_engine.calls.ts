/**
 * Stores an image in the cluster from the engine of a node that runs it. A single machine keeps a
 * local image only in its engine, and other nodes need it once the cluster has grown.
 */
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import type { View } from "@/src/model/view.ts";
import { IMAGE_CALLS } from "./model/image_calls.ts";

/** The most nodes that are asked for one image. */
const MAX_ASKED = 3;

interface Request {
  /** The image as a spec names it. Only one with a digest can be stored. */
  readonly image: string;
  /** A node that has run the image, besides those that still have a task with it. */
  readonly nodeId?: string | undefined;
  /** Limits the call to an image for which a deployment has found no registry. */
  readonly onlyHeld: boolean;
}

/** Resolves to false if no node's engine has the image. @throws FleetError if storing it fails */
export async function maybeStoreFromEngine(
  link: NodeLink & { readonly store: View },
  { image, nodeId, onlyHeld }: Request,
  signal: AbortSignal,
): Promise<boolean> {
  if (!image.includes("@")) return false;
  const call = IMAGE_CALLS["image-store"];
  const users = [...link.store.all("task")]
    .filter(({ Spec, RunningAt }) => RunningAt && Spec.ContainerSpec?.Image === image)
    .map(({ NodeID }) => NodeID);
  const nodes = [...new Set([nodeId, ...users])]
    .flatMap((id) => link.store.get("node", id ?? "") ?? [])
    .filter(takesWork);
  for (const { ID } of nodes.slice(0, MAX_ASKED)) {
    if (await callNode(link, ID, call, { image, onlyHeld }, { signal })) return true;
  }
  return false;
}
