/** Gives the cluster a copy of an image that no registry serves, while a machine still has it. */
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { clusterImage, storedAs } from "@/src/model/images/cluster_image.ts";
import type { View } from "@/src/model/view.ts";
import { findImage, isReachable } from "./model/stored_images.ts";
import { type ImageUse, ownImage } from "./model/own_images.ts";
import { IMAGE_CALLS, type ImageOrigin } from "./model/image_calls.ts";
import { type Rescue, rescuedImage, rescueName } from "./model/rescued_image.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";

/** The most engines that are asked for one image. */
const MAX_ASKED = 5;
/** The most nodes that are asked for one image. */
const MAX_ASKED_ENGINES = 3;

/** The leader's link to the nodes and to the store. */
export interface RescueLink extends NodeLink {
  readonly store: View;
  perform(method: "image.rescued", args: Rescue): Promise<unknown>;
}

/** `own`: the cluster has the image itself. `gone`: neither its registry nor a machine has it. */
export type RescueResult = "own" | ImageOrigin;

/**
 * Asks the image's registry, and rescues the image if that does not serve it.
 * @throws FleetError if a node fails to store the image
 */
export async function maybeRescueImage(
  link: RescueLink,
  use: ImageUse,
  signal: AbortSignal,
): Promise<RescueResult> {
  const { image } = use;
  const { store } = link;
  const hasCopy = Boolean(ownImage(store, use)?.nodes.length);
  if (clusterImage(image)) return hasCopy ? "own" : "gone";
  if (hasCopy) {
    // Without a digest, the name can mean a newer build by now.
    const mayBeStale = !image.includes("@") && rescuedImage(store, image) !== undefined;
    if (mayBeStale) await rescueImage(link, image, signal);
    return "own";
  }
  const origin = await askOrigin(link, use, signal);
  if (origin === "served") return origin;
  // A deployment may have found the image only in an engine, whatever its registry does now.
  if (await maybeStoreFromEngine(link, { image, onlyHeld: true }, signal)) return "own";
  if (origin === "unknown") return origin;
  return await rescueImage(link, image, signal) ? "own" : "gone";
}

async function askOrigin(
  link: RescueLink,
  { image, auth }: ImageUse,
  signal: AbortSignal,
): Promise<ImageOrigin> {
  const [nodeId] = nodesToAsk(link.store, image);
  if (nodeId === undefined) return "unknown";
  try {
    return await callNode(link, nodeId, IMAGE_CALLS["image-origin"], { image, auth }, { signal });
  } catch {
    signal.throwIfAborted();
    return "unknown";
  }
}

/** Returns false if no machine has the image. @throws FleetError if a node fails to store it */
export async function rescueImage(
  link: RescueLink,
  image: string,
  signal: AbortSignal,
): Promise<boolean> {
  const digest = cachedDigest(link.store, image) ?? await importImage(link, image, signal);
  if (digest === undefined) return false;
  await link.perform("image.rescued", { image, name: rescueName(image), digest });
  return true;
}

/** The digest of the copy that a cluster of several nodes has fetched from the registry. */
function cachedDigest(view: View, image: string): string | undefined {
  const stored = storedAs(image);
  const copy = stored && findImage(view, stored.name, stored.reference);
  return copy && isReachable(view, copy) ? copy.Digest : undefined;
}

async function importImage(
  link: RescueLink,
  image: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  for (const nodeId of nodesToAsk(link.store, image)) {
    const digest = await callNode(link, nodeId, IMAGE_CALLS["image-rescue"], { image }, { signal });
    if (digest !== "") return digest;
  }
  return undefined;
}

/**
 * The ready nodes that have run the image, and then the managers. Any other worker could give the
 * app an image of its own choice.
 */
function nodesToAsk(view: View, image: string): string[] {
  const users = [...view.all("task")]
    .filter(({ Spec, RunningAt }) => RunningAt && Spec.ContainerSpec?.Image === image)
    .flatMap(({ NodeID }) => NodeID ?? []);
  const managers = [...view.all("node")].filter(({ Role }) => Role === "manager");
  return [...new Set([...users, ...managers.map(({ ID }) => ID)])]
    .filter((id) => view.get("node", id)?.Status.State === "ready")
    .slice(0, MAX_ASKED);
}

interface Request {
  /** The image as a spec names it. Only one with a digest can be stored. */
  readonly image: string;
  /** A node that has run the image, besides those that still have a task with it. */
  readonly nodeId?: string | undefined;
  /** Limits the call to an image for which a deployment has found no registry. */
  readonly onlyHeld: boolean;
}

/**
 * Stores an image in the cluster from the engine of a node that runs it. A single machine keeps a
 * local image only in its engine, and other nodes need it once the cluster has grown. Resolves to
 * false if no node's engine has the image.
 * @throws FleetError if storing it fails
 */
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
  for (const { ID } of nodes.slice(0, MAX_ASKED_ENGINES)) {
    if (await callNode(link, ID, call, { image, onlyHeld }, { signal })) return true;
  }
  return false;
}
