/** Builds the images of a project's services, and stores them in the cluster's registry. */
import { mapValues } from "@/src/base/records.ts";
import { buildOrder, contextService, withContexts } from "@/src/core/stack/build/build_order.ts";
import type { Build } from "@/src/core/stack/stack_file.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { platformsToBuild } from "./build_platforms.ts";
import { buildOnEngine, type BuildTools, findTools, hideValues } from "./docker_build.ts";
import { cacheArguments } from "./earlier_build.ts";
import { noteBuild, privateTag, storeBuild } from "./store_build.ts";
import type { StoredImage } from "./own_build.ts";
import { imageNames, type ImagesByKey, recordBuild, type Run } from "./build_run.ts";

/** Builds the images of these services, each after the images that it is based on. */
export async function buildInOrder(run: Run, keys: readonly string[]): Promise<ImagesByKey> {
  const images: ImagesByKey = new Map();
  if (keys.length === 0) return images;
  const { entries } = run;
  const tools = await findTools(run.context, run.builder);
  // These services, and those that their builds name in `additional_contexts`.
  const needed = withContexts(entries, keys);
  // A Dockerfile's `FROM` can name an image that this run has built, by its name under Compose.
  // Unless `givesNames` is set, the engine lacks that name. So each such image is passed to the
  // later builds as a named build context.
  const earlierImages: Record<string, string> = {};
  const needsContexts = !run.givesNames && tools.hasBuildx;
  for (const key of buildOrder(entries)) {
    if (!needed.has(key) || !entries[key]!.build) continue;
    images.set(key, await buildImage(run, key, tools, earlierImages));
    const { clusterTag, composeName } = imageNames(run, key);
    if (needsContexts && canBeEngineTag(composeName) && entries[key]!.image) {
      earlierImages[composeName.replace(/:latest$/, "")] = `docker-image://${clusterTag}`;
    }
    run.say(`Image ${composeName} Built`);
  }
  return images;
}

/**
 * Builds one service's image, and stores it in the cluster.
 * @param earlierImages build contexts for the images that this run has built before
 */
async function buildImage(
  run: Run,
  key: string,
  tools: BuildTools,
  earlierImages: Readonly<Record<string, string>>,
): Promise<StoredImage> {
  const { context, builder, file, lookup, flags, log, say } = run;
  const declared = run.entries[key]!.build!;
  const { clusterTag, composeName, runningImage } = imageNames(run, key);
  say(`Building ${key}`);
  log.add(`Building ${key}\n`);
  await hideValues(context, log, { build: declared, file, lookup });
  const engine = { client: builder.client, hasBuildx: tools.hasBuildx };
  const platforms = await platformsToBuild(context, engine, key, declared.platforms ?? []);
  // Embed the build cache in the image only for single-platform builds. An embedded cache can
  // change the digest of an unchanged image. `sameInCluster` still recognizes such an image as
  // unchanged, but it cannot compare multi-platform images.
  const embedsCache = tools.canReuseCache && platforms.length <= 1;
  const cache = embedsCache ? await cacheArguments(builder.agent, runningImage ?? clusterTag) : [];
  const localTags = run.givesNames && canBeEngineTag(composeName) ? [composeName] : [];
  const build: Build = {
    ...declared,
    platforms: [...platforms],
    tags: [...localTags, ...declared.tags ?? []],
    additional_contexts: { ...earlierImages, ...resolvedContexts(run, declared) },
  };
  // The build gets a tag with a random part, so that concurrent builds of one image do not mix.
  const tag = privateTag(clusterTag);
  const job = { name: key, image: tag, file, lookup, flags, log, build, cache };
  const beganMs = performance.now();
  try {
    await buildOnEngine(run.runBuild, job, builder, tools);
  } finally {
    // The agent's cleanup must know what fleet has built, even if the build has failed.
    await noteBuild(builder, tag, performance.now() - beganMs);
  }
  const reference = await storeBuild(builder, tag, {
    running: runningImage,
    compares: embedsCache,
    say,
  });
  return await recordBuild(run, key, reference);
}

/** The build's `additional_contexts`, with that service's image in place of each `service:NAME`. */
function resolvedContexts(run: Run, build: Build): Record<string, string> {
  return mapValues(build.additional_contexts ?? {}, (source) => {
    const key = contextService(source);
    if (key === undefined) return source;
    const entry = run.entries[key]!;
    const image = entry.build ? imageNames(run, key).clusterTag : entry.image;
    return `docker-image://${image}`;
  });
}

/**
 * Whether a build can be tagged with this name. A name with a digest is no tag. A name in the
 * cluster's registry is left out, because storing the build sets that tag.
 */
function canBeEngineTag(image: string): boolean {
  return isImageReference(image) && !image.includes("@") && !clusterImage(image);
}
