/**
 * Decides which image a service with `build:` runs if nobody asks for a build. The candidates are
 * the build in the cluster's registry, and the image in the Docker Engine that would build it (the
 * builder).
 */
import { type ApiClient, ApiError } from "@/src/client/client.ts";
import { earlierBuild, sameInCluster } from "./earlier_build.ts";
import type { Builder } from "./choose_builder.ts";
import { FleetError } from "@/src/base/errors.ts";

export interface EngineImage {
  readonly Id: string;
  readonly Created?: string;
  readonly Metadata?: { readonly LastTagTime?: string };
}

/** The names of one service's image. */
export interface ImageNames {
  /** The name in the cluster's registry, with a tag. */
  readonly clusterTag: string;
  /** The name in the builder's engine, as Docker Compose would give it. */
  readonly composeName: string;
  /** `clusterTag@DIGEST`, if the service runs an image of that name now. */
  readonly runningImage: string | undefined;
}

/** What the cluster has of the project's earlier builds. */
interface EarlierImage {
  /** The name of this project's build. It is `clusterTag`, unless another project has that tag. */
  readonly projectBuild: string | undefined;
  /** Whether the cluster's registry has the image `projectBuild`. */
  readonly isInCluster: boolean;
  /** Whether an image that the person has removed from the engine is built again. */
  readonly rebuildsRemoved: boolean;
}

type ImageSource = "cluster" | "engine" | "build";

/** Where a service's image comes from: the cluster's registry, the engine or a new build. */
export async function chooseSource(
  builder: Builder,
  names: ImageNames,
  earlier: EarlierImage,
): Promise<ImageSource> {
  const isTagOfOtherProject = earlier.projectBuild !== names.clusterTag;
  if (isTagOfOtherProject) return await sourceWithoutClusterTag(builder, names, earlier);
  if (!earlier.isInCluster) {
    return await engineImage(builder.client, names.composeName) ? "engine" : "build";
  }
  const later = await laterImage(builder, names);
  if (later !== "removed") return later;
  // As under Compose, `docker rmi` brings a new build, unless the service still runs the image.
  return earlier.rebuildsRemoved && !names.runningImage ? "build" : "cluster";
}

/** Another project's build has taken the cluster's tag, and must not run here by accident. */
async function sourceWithoutClusterTag(
  builder: Builder,
  { composeName }: ImageNames,
  { projectBuild, isInCluster }: EarlierImage,
): Promise<ImageSource> {
  const availableBuild = isInCluster ? projectBuild : undefined;
  if (await hasLaterLocal(builder, composeName, availableBuild)) return "engine";
  return isInCluster ? "cluster" : "build";
}

/**
 * Whether the cluster or the engine has the later image. A build gives the engine both names, so a
 * difference is the work of `docker build`, `pull`, `tag` or `rmi`.
 * @returns `removed` if the engine has `clusterTag` but no longer `composeName`
 */
async function laterImage(
  builder: Pick<Builder, "client" | "agent">,
  { clusterTag, composeName }: ImageNames,
): Promise<"cluster" | "engine" | "removed"> {
  const [byComposeName, byClusterTag] = await Promise.all([
    engineImage(builder.client, composeName),
    engineImage(builder.client, clusterTag),
  ]);
  if (!byComposeName) return byClusterTag ? "removed" : "cluster";
  if (byComposeName.Id === byClusterTag?.Id) return "cluster";
  const inCluster = await earlierBuild(builder.agent, clusterTag);
  if (isAfter(byComposeName.Created, inCluster?.created)) return "engine";
  // An image from the build cache has an old date, so the time of its tag must tell. That counts
  // only while the cluster has this engine's build: a later build of another engine wins.
  const isRetagged = byClusterTag &&
    isAfter(byComposeName.Metadata?.LastTagTime, byClusterTag.Metadata?.LastTagTime);
  return isRetagged && await sameInCluster(builder, clusterTag) ? "engine" : "cluster";
}

/**
 * Whether the engine's image is later than the project's build in the cluster. Without such a
 * build, it is enough that the engine has the image. As with Docker Compose, a project gets another
 * project's image only through the engine.
 * @throws FleetError forbidden if the project has no image, and the person cannot build one
 */
export async function hasLaterLocal(
  { client, agent }: Pick<Builder, "client" | "agent">,
  composeName: string,
  projectBuild: string | undefined,
): Promise<boolean> {
  const found = await client.get<EngineImage>(`/images/${composeName}/json`).catch((error) => {
    if (!(error instanceof ApiError)) throw error;
    if (projectBuild || error.status !== 403) return undefined;
    throw new FleetError(
      "forbidden",
      `the cluster has ${composeName} only from another stack: ask an administrator to run fleet compose build`,
    );
  });
  if (!found) return false;
  if (!projectBuild) return true;
  const build = await earlierBuild(agent, projectBuild);
  return isAfter(found.Created, build?.created);
}

/** False if one of the two times is unknown. */
const isAfter = (time = "", other = ""): boolean => Date.parse(time) > Date.parse(other);

/** Undefined if the engine lacks the image, or the person may not ask the engine. */
export const engineImage = (engine: ApiClient, name: string): Promise<EngineImage | undefined> =>
  engine.get<EngineImage>(`/images/${name}/json`).catch((error) => {
    if (!(error instanceof ApiError)) throw error;
    return undefined;
  });
