/**
 * Decides which services are checked for newer images. fleet obeys the labels of Watchtower, Diun
 * and WUD, so a service that opted out of these tools, or filters their tags, needs no new labels.
 */
import { usualArchitecture } from "@/src/model/nodes/architecture.ts";
import { clusterImage, isDigest } from "@/src/model/images/cluster_image.ts";
import { settingsOf } from "@/src/model/containers/container_settings.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { PROXY_NAME } from "@/src/model/domains/proxy_folder.ts";
import type { Service } from "@/src/model/services/service.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import type { View } from "@/src/model/view.ts";
import { isFromEngine } from "@/src/features/images/model/engine_copy.ts";
import { isVersion } from "./newer_versions.ts";
import { digestIn, withoutDigest } from "@/src/model/images/image_digest.ts";

/** With `false`, these tell Watchtower, Diun and WUD to ignore a container. */
const OPT_OUTS = ["com.centurylinklabs.watchtower.enable", "diun.enable", "wud.watch"];
const MAX_PATTERN_CHARS = 1_000;

/**
 * Regular expressions. A tag must match one of `include`, if there are any, and none of `exclude`.
 */
export interface TagFilter {
  readonly include: readonly string[];
  readonly exclude: readonly string[];
}

/** A service with an image from a registry, and the checks that it asks for. */
export interface Watched {
  readonly service: Service;
  /** The name and the tag. */
  readonly image: string;
  readonly digest: string;
  /** Why the image is never checked. Undefined if it is checked. */
  readonly skipped: string | undefined;
  /** Whether a new image under the same tag is reported. */
  readonly wantsDigests: boolean;
  /** Which other tags may count as newer versions. Undefined if none are looked for. */
  readonly filter: TagFilter | undefined;
  /** The tag has numbers, but no version that fleet can compare, such as a commit. */
  readonly isUnreadable: boolean;
}

export const tagOf = (image: string): string => /:([^/:]+)$/.exec(image)?.[1] ?? "";

/** Identifies a filter in the table "tag". It is empty for a filter that passes all tags. */
export const filterKey = ({ include, exclude }: TagFilter): string =>
  include.length + exclude.length === 0 ? "" : JSON.stringify([include, exclude]);

/** All services with an image from outside the cluster, including the skipped ones. */
export const outsideImages = (view: View): Watched[] =>
  [...view.all("service")].flatMap((service) =>
    service.OneOff ? [] : watchedOf(view, service) ?? []
  );

/** The services to check, by their image. */
export const watchedTags = (view: View): Map<string, Watched[]> =>
  Map.groupBy(outsideImages(view).filter(({ skipped }) => !skipped), ({ image }) => image);

/** Undefined for fleet's own proxy, an image that the cluster stores, and an invalid image name. */
function watchedOf(view: View, service: Service): Watched | undefined {
  const reference = service.Spec.TaskTemplate?.ContainerSpec?.Image ?? "";
  if (service.Spec.Name === PROXY_NAME) return undefined;
  if (clusterImage(reference) || !isImageReference(reference)) return undefined;
  const image = withoutDigest(taggedImage(reference));
  const digest = digestIn(reference) ?? "";
  const tag = tagOf(image);
  const wantsVersions = !isLabelOff(service, "diun.watch_repo");
  const filter = isVersion(tag) && wantsVersions
    ? { include: tagPatterns(service, "include"), exclude: tagPatterns(service, "exclude") }
    : undefined;
  return {
    service,
    image,
    digest,
    skipped: whySkipped(view, service, { reference, digest, tag }),
    wantsDigests: !isLabelOff(service, "wud.watch.digest"),
    filter,
    isUnreadable: !filter && wantsVersions && /\d/.test(tag),
  };
}

function whySkipped(
  view: View,
  service: Service,
  { reference, digest, tag }: { reference: string; digest: string; tag: string },
): string | undefined {
  const optOut = OPT_OUTS.find((name) => isLabelOff(service, name));
  if (optOut) return `it has the label ${optOut}=false`;
  // Without a digest, the image may be a local build, and the registry's image somebody else's.
  if (!isDigest(digest) || isFromEngine(view, reference)) {
    return "its image has no digest from a registry";
  }
  return tag === "" ? "its image has no tag" : undefined;
}

/** The container's label wins over the service's. */
const labelOf = ({ Spec }: Service, name: string): string =>
  Spec.TaskTemplate?.ContainerSpec?.Labels?.[name] ?? Spec.Labels?.[name] ?? "";

const isLabelOff = (service: Service, name: string): boolean =>
  /^(false|f|0)$/i.test(labelOf(service, name));

function tagPatterns(service: Service, kind: "include" | "exclude"): string[] {
  const ofDiun = labelOf(service, `diun.${kind}_tags`).split(";");
  const ofWud = labelOf(service, `wud.tag.${kind}`);
  return [...ofDiun, ofWud].filter(Boolean).map((pattern) => pattern.slice(0, MAX_PATTERN_CHARS));
}

/**
 * The platforms on which a service runs, such as `linux/amd64`. Without tasks, those of all nodes.
 */
export function platformsOf(view: View, service: Service): string[] {
  const chosen = settingsOf(service.Spec.TaskTemplate?.ContainerSpec).platform;
  const [os, architecture] = chosen?.split("/") ?? [];
  if (architecture) return [`${os}/${usualArchitecture(architecture)}`];
  const nodes = [...view.tasksOfService(service.ID)]
    .filter((task) => task.DesiredState === "running")
    .flatMap((task) => view.get("node", task.NodeID ?? "") ?? []);
  const used = platformsOfNodes(nodes);
  return [...new Set(used.length > 0 ? used : platformsOfNodes(view.all("node")))].sort();
}

function platformsOfNodes(nodes: Iterable<Node>): string[] {
  return [...nodes].flatMap((node) => {
    const { OS = "linux", Architecture } = node.Description?.Platform ?? {};
    return Architecture ? [`${OS}/${usualArchitecture(Architecture)}`] : [];
  });
}
