import { ownAndComingTasks } from "@/src/core/data/location/node_tasks.ts";
import { fnv32 } from "@/src/base/fnv.ts";
import type { EarlyUpload, Image } from "../model/image.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { isEngineTag } from "../model/engine_copy.ts";
import { filesOf, imagesIn, isReachable, pushedImage } from "../model/stored_images.ts";
import { clusterImage, storedAs } from "@/src/model/images/cluster_image.ts";
import { standbyTasksOf } from "@/src/core/data/standby/app_tasks.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { digestIn } from "@/src/model/images/image_digest.ts";
import { imagesPulledEarly, keptVersions } from "../model/image_users.ts";

/**
 * Finds the images that services use or can roll back to. Maps each image's id to the names of its
 * services.
 */
export function usedImages(view: View): Map<string, string[]> {
  const users = new Map<string, string[]>();
  const use = (image: string | undefined, user: string) => {
    for (const { ID } of imagesIn(view, image, view.byName("service", user)?.Spec.Labels)) {
      const known = users.get(ID) ?? [];
      if (!known.includes(user)) users.set(ID, [...known, user]);
    }
  };
  for (const { ID, Spec, PreviousSpec } of view.all("service")) {
    use(Spec.TaskTemplate?.ContainerSpec?.Image, Spec.Name ?? ID);
    use(PreviousSpec?.TaskTemplate?.ContainerSpec?.Image, Spec.Name ?? ID);
  }
  // A spec names an engine's image by its digest or by its id, as `copyById` explains.
  const fromEngines = new Set<string | undefined>();
  const rescued = new Set<string>();
  for (const { Digest, Blobs, Tags, Rescues = [] } of view.all("image")) {
    if (Tags.some(isEngineTag)) fromEngines.add(Digest).add(Blobs[0]?.Digest ?? Digest);
    for (const image of Rescues) rescued.add(image);
  }
  for (const { Services } of keptVersions(view)) {
    // Versions of stacks keep no copies of public images: their registries have the digests.
    for (const { Name, Image } of Services) {
      const isOwn = clusterImage(Image) || fromEngines.has(digestIn(Image)) || rescued.has(Image);
      if (isOwn) use(Image, Name);
    }
  }
  return users;
}

/** Names of the services that refer to this image by tag alone, without a digest. */
export function usersOfTags(view: View, { Name, Tags }: Image): string[] {
  const needs = (spec: ServiceSpec | undefined) => {
    const named = storedAs(spec?.TaskTemplate?.ContainerSpec?.Image ?? "");
    return named?.name === Name && Tags.includes(named.reference);
  };
  return [...view.all("service")].filter(({ Spec, PreviousSpec }) =>
    needs(Spec) || needs(PreviousSpec)
  ).map(({ ID, Spec }) => Spec.Name ?? ID);
}

/**
 * Returns the image references in every service's current spec and in its previous spec, which a
 * rollback would restore.
 */
export function imagesOfServices(view: View): string[] {
  const images = new Set<string>();
  for (const { Spec, PreviousSpec } of view.all("service")) {
    for (const spec of [Spec, PreviousSpec]) {
      images.add(spec?.TaskTemplate?.ContainerSpec?.Image ?? "");
    }
  }
  return [...images].filter((image) => image !== "").sort();
}

/** The tasks whose images a node needs: also those of the apps whose standby it is. */
const tasksWithImages = (
  view: View,
  nodeId: string,
): Task[] => [...ownAndComingTasks(view, nodeId), ...standbyTasksOf(view, nodeId)];

/** Whether the node's tasks with this image, which has no digest, may run a pushed image. */
export function offersPushed(view: View, nodeId: string, image: string): boolean {
  const tasks = tasksWithImages(view, nodeId).filter(({ Spec }) =>
    Spec.ContainerSpec?.Image === image
  );
  return tasks.length > 0 &&
    tasks.every((task) => pushedImage(view, image, task.ServiceAnnotations?.Labels));
}

/**
 * True if the worker `nodeId` may fetch the image file with this digest. A worker may only fetch
 * the files of images that its tasks use, or will use after a move, a failover or a safe update. An attacker who controls a
 * worker therefore learns nothing about other images, even by claiming to have pushed them.
 */
export function mayHave(view: View, nodeId: string, digest: string): boolean {
  return imagesOfNode(view, nodeId).some(({ name, labels }) =>
    imagesIn(view, name, labels).some((image) => filesOf(view, image).has(digest))
  );
}

/** The images of the node's own and coming tasks, with the labels of their services. */
export function imagesOfNode(
  view: View,
  nodeId: string,
): { readonly name: string; readonly labels?: ServiceSpec["Labels"] }[] {
  return [
    ...tasksWithImages(view, nodeId).map(({ Spec, ServiceAnnotations }) => (
      { name: Spec.ContainerSpec?.Image ?? "", labels: ServiceAnnotations?.Labels }
    )),
    ...imagesPulledEarly(view, nodeId).map((name) => ({ name })),
  ];
}

/** How many nodes store each image, in a cluster with enough nodes. */
const COPIES = 2;
/** After a node has been down for this long, the image copies that it stores count as lost. */
const LOST_AFTER_MS = 10 * 60_000;

/** An image, and a node that must store a copy of it. */
export interface Copy {
  readonly image: Image;
  readonly node: Node;
}

export interface CopyState {
  /** Number of copy operations in progress for an image. */
  readonly copying: (imageId: string) => number;
  /** True if this image is being copied to this node, or if such a copy failed recently. */
  readonly isBlocked: (imageId: string, nodeId: string) => boolean;
  /**
   * Id of the leader. It is the preferred target for copies, because transfers between other nodes
   * pass through it anyway.
   */
  readonly leaderId: string;
}

/**
 * Chooses the next image to copy and the node to copy it to. Returns undefined if there is nothing
 * to copy. An image is skipped if it has enough copies, if no running node stores it, or if no node
 * can take it.
 *
 * The preferred target is the leader, then another manager, then a node that has images from the
 * same repository, because such images often share layers. The tie-breaker depends on the
 * repository's name, so that all parts of a multi-platform image end up on the same node.
 */
export function nextCopy(
  view: View,
  images: Iterable<Image>,
  nowMs: number,
  { copying, isBlocked, leaderId }: CopyState,
): Copy | undefined {
  const nodes = [...view.all("node")];
  const keeps = new Set(nodes.filter((node) => !isLost(node, nowMs)).map(({ ID }) => ID));
  for (const image of images) {
    const copies = image.Nodes.filter((id) => keeps.has(id));
    if (copies.length + copying(image.ID) >= COPIES || !isReachable(view, image)) continue;
    const free = nodes.filter((node) =>
      canStore(node) && !copies.includes(node.ID) && !isBlocked(image.ID, node.ID)
    );
    const [node] = free.length > 1 ? byFitness(view, image, free, leaderId) : free;
    if (node) return { image, node };
  }
  return undefined;
}

/**
 * True if the image has too few copies, and a node that could store another copy is in the state
 * `unknown`. After a leader change, every node is `unknown` until it connects to the new leader.
 */
export function awaitsNode(view: View, { Nodes }: Image): boolean {
  return Nodes.length < COPIES &&
    [...view.all("node")].some(({ ID, Status, Description }) =>
      Status.State === "unknown" && Description?.Images !== undefined && !Nodes.includes(ID)
    );
}

/** In a cluster up to this size, every node will probably run a pushed image. */
const SMALL_CLUSTER = 3;

/**
 * Returns the nodes that receive an image's layers while the push is still in progress, in order of
 * preference. In a small cluster, all nodes that can store images receive the layers, except
 * `pusher`. In a larger cluster, only the node that will keep the image receives them. After a few
 * hours, a node deletes the layers that it does not need.
 */
export function earlyPlaces(
  view: View,
  { name }: Omit<EarlyUpload, "upload">,
  pusher: string,
  leaderId: string,
): string[] {
  const nodes = [...view.all("node")];
  const free = nodes.filter((node) => canStore(node) && node.ID !== pusher);
  const places = byFitness(view, { Name: name }, free, leaderId).map(({ ID }) => ID);
  return nodes.length <= SMALL_CLUSTER ? places : places.slice(0, 1);
}

const canStore = ({ Status, Description }: Node) =>
  Status.State === "ready" && Description?.Images !== undefined &&
  Description.Images.Problem === undefined;

function byFitness(
  view: View,
  { Name }: Pick<Image, "Name">,
  nodes: readonly Node[],
  leaderId: string,
): Node[] {
  const related = new Map<string, number>();
  for (const image of view.all("image")) {
    if (image.Name !== Name) continue;
    for (const id of image.Nodes) related.set(id, (related.get(id) ?? 0) + 1);
  }
  return nodes.toSorted((a, b) =>
    Number(b.ID === leaderId) - Number(a.ID === leaderId) ||
    Number(b.Role === "manager") - Number(a.Role === "manager") ||
    (related.get(b.ID) ?? 0) - (related.get(a.ID) ?? 0) ||
    fnv32(`${Name} ${a.ID}`) - fnv32(`${Name} ${b.ID}`) || (a.ID < b.ID ? -1 : 1)
  );
}

function isLost({ Status, DownSince }: Node, nowMs: number): boolean {
  return Status.State === "down" && nowMs - timeMs(DownSince) > LOST_AFTER_MS;
}
