/** Finds the services whose images need no build, because the cluster or the builder has them. */
import { canReuseBuilds } from "./earlier_build.ts";
import { chooseSource } from "./existing_image.ts";
import { ownBuild } from "./own_build.ts";
import { privateTag, storeBuild, tagImage } from "./store_build.ts";
import { type StoredImage, storedImage } from "./stored_image.ts";
import { imageNames, type ImagesByKey, recordBuild, type Run } from "./build_run.ts";

/** The existing images that make a build needless. */
export async function reuseImages(run: Run, keys: readonly string[]): Promise<ImagesByKey> {
  const images: ImagesByKey = new Map();
  for (const key of keys) {
    const image = await maybeReuseImage(run, key);
    if (image) images.set(key, image);
  }
  return images;
}

/** Undefined if the service needs a build. */
async function maybeReuseImage(run: Run, key: string): Promise<StoredImage | undefined> {
  const when = run.flags.builds?.(key) ?? "always";
  if (when === "always") return undefined;
  const cluster = run.context.client;
  const names = imageNames(run, key);
  // This can differ from `names.clusterTag`, if another project's build has taken that tag.
  const projectBuild = await ownBuild(cluster, run.stack, run.entries, {
    key,
    running: names.runningImage,
  });
  const inCluster = projectBuild === undefined
    ? undefined
    : await storedImage(cluster, projectBuild);
  const source = await chooseSource(run.builder, names, {
    projectBuild,
    isInCluster: inCluster !== undefined,
    rebuildsRemoved: when === "missing",
  });
  if (source === "build") return undefined;
  return source === "cluster" ? inCluster : await storeEngineImage(run, key);
}

/** Stores the image that the builder has under the name in the file, as if it was just built. */
async function storeEngineImage(run: Run, key: string): Promise<StoredImage> {
  const { builder, say } = run;
  const { clusterTag, composeName, runningImage } = imageNames(run, key);
  const tag = privateTag(clusterTag);
  await tagImage(builder.client, composeName, tag);
  const compares = await canReuseBuilds(builder.client);
  const reference = await storeBuild(builder, tag, { running: runningImage, compares, say });
  return await recordBuild(run, key, reference);
}
