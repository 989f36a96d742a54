import { fnv32 } from "../../base/fnv.ts";
import { storedAs } from "../../model/image.ts";
import type { Image } from "../../model/image.ts";
import { timeMs } from "../../model/meta.ts";
import type { Node } from "../../model/node.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import { isTerminal } from "../../model/task_state.ts";
import type { View } from "../../model/view.ts";

/** The image with this tag or digest. */
export function findImage(view: View, name: string, reference: string): Image | undefined {
  for (const image of view.all("image")) {
    if (image.Name !== name) continue;
    if (image.Digest === reference || image.Tags.includes(reference)) return image;
  }
  return undefined;
}

/** The image itself and, for an index, the images of its platforms. */
export function partsOf(view: View, image: Image): Image[] {
  if (image.Manifests.length === 0) return [image];
  const parts = image.Manifests.flatMap((digest) => findImage(view, image.Name, digest) ?? []);
  return [image, ...parts];
}

/** Digests of all files of an image. For an index, this includes the files of its images. */
export function filesOf(view: View, image: Image): Set<string> {
  return new Set(
    partsOf(view, image).flatMap(({ Digest, Blobs }) => [
      Digest,
      ...Blobs.map((blob) => blob.Digest),
    ]),
  );
}

/** Whether a node other than `exceptId` stores the image and is not down. */
export function isReachable(view: View, { Nodes }: Image, exceptId?: string): boolean {
  return Nodes.some((id) => {
    const node = view.get("node", id);
    return id !== exceptId && node !== undefined && node.Status.State !== "down";
  });
}

/**
 * Maps the id of each image that services use, or can roll back to, to the names of those services.
 */
export function usedImages(view: View): Map<string, string[]> {
  const users = new Map<string, string[]>();
  const use = (spec: ServiceSpec | undefined, user: string) => {
    for (const { ID } of imagesIn(view, spec?.TaskTemplate?.ContainerSpec?.Image)) {
      const known = users.get(ID) ?? [];
      if (!known.includes(user)) users.set(ID, [...known, user]);
    }
  };
  for (const { ID, Spec, PreviousSpec } of view.all("service")) {
    use(Spec, Spec.Name ?? ID);
    use(PreviousSpec, Spec.Name ?? ID);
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

/** The images that services run or can roll back to, as their specs name them. */
export function imagesOfServices(view: View): string[] {
  const images = new Set<string>();
  for (const { Spec, PreviousSpec } of view.all("service")) {
    for (const spec of [Spec, PreviousSpec]) {
      images.add(spec?.TaskTemplate?.ContainerSpec?.Image ?? "");
    }
  }
  return [...images].filter((image) => image !== "").sort();
}

function imagesIn(view: View, reference: string | undefined): Image[] {
  const named = storedAs(reference ?? "");
  const image = named && findImage(view, named.name, named.reference);
  return image ? partsOf(view, image) : [];
}

/**
 * Whether a worker may fetch this file: only if one of its tasks uses the file. An attacker on a
 * worker therefore learns nothing about other images, whatever images the worker claims to have
 * pushed.
 */
export function mayHave(view: View, nodeId: string, digest: string): boolean {
  for (const task of view.tasksOfNode(nodeId)) {
    if (isTerminal(task.Status.State)) continue;
    const images = imagesIn(view, task.Spec.ContainerSpec?.Image);
    if (images.some((image) => filesOf(view, image).has(digest))) return true;
  }
  return false;
}

/** How many nodes store each image, in a cluster with enough nodes. */
const COPIES = 2;
/** After a node has been down for this long, its copies count as lost. */
const LOST_AFTER_MS = 10 * 60_000;

/** An image, and a node that must store a copy of it. */
export interface Copy {
  readonly image: Image;
  readonly node: Node;
}

export interface CopyState {
  /** Number of copy operations in progress for an image. */
  readonly copying: (imageId: string) => number;
  /** Whether a copy of the image to the node is under way or failed recently. */
  readonly isBlocked: (imageId: string, nodeId: string) => boolean;
  /**
   * Id of the leader. It is the preferred target for copies, because transfers between other nodes
   * pass through it anyway.
   */
  readonly leaderId: string;
}

/**
 * Chooses which of `images` to copy next, and to which node; undefined if all have enough copies.
 * Images that no running node stores are skipped. Prefers the leader as the target, then other
 * managers, then nodes with images from the same repository, which often share layers. Ties are
 * broken using the repository's name, so that all parts of an index end up on the same node.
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
 * Whether an image has too few copies while a node in the state `unknown` could store another.
 * After a leader change, all nodes are in this state until they connect to the new leader.
 */
export function awaitsNode(view: View, { Nodes }: Image): boolean {
  return Nodes.length < COPIES &&
    [...view.all("node")].some(({ ID, Status, Description }) =>
      Status.State === "unknown" && Description?.Images !== undefined && !Nodes.includes(ID)
    );
}

/**
 * In clusters up to this size, every node receives an image during the push, because every node
 * will probably run it.
 */
const SMALL_CLUSTER = 3;

/**
 * The nodes that get the layers of an image while it is still being pushed, in order of preference.
 * A small cluster uses all nodes that can store images, except the pusher. A larger cluster uses
 * only the node that will store the image. After some hours, nodes delete unneeded layers.
 */
export function earlyPlaces(
  view: View,
  name: string,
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
