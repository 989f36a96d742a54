/** Gets an image into the cluster for each service of a project that has `build:`. */
import { mapValues } from "@/src/base/records.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { filtersText } from "@/src/client/query.ts";
import { BuildLog } from "@/src/core/stack/build/build_log.ts";
import { rulesOf } from "@/src/core/stack/rules.ts";
import type { ServiceEntry, StackFile } from "@/src/core/stack/stack_file.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { isClone } from "../../records/is_clone.client.ts";
import { stackFilter } from "../../records/stack_filter.client.ts";
import type { BuiltImages } from "../../request/request.model.ts";
import type { BuildContext, BuildFlags } from "./build_context.ts";
import { chooseBuilder } from "./choose_builder.ts";
import { type RunBuild, runDocker } from "./docker_build.ts";
import { ownBuild, sharesName, type StoredImage, storedImage } from "./own_build.ts";
import { buildInOrder } from "./build_in_order.ts";
import { imageNames, type ImagesByKey, recordBuild, type Run } from "./build_run.ts";
import { canReuseBuilds } from "./earlier_build.ts";
import { chooseSource } from "./existing_image.ts";
import { privateTag, storeBuild, tagImage } from "./store_build.ts";

interface BuildOptions {
  /** Returns the value of one of the project's variables. */
  readonly lookup: Lookup;
  readonly flags: BuildFlags;
  /** Replaces the function that runs `docker build`. */
  readonly runBuild?: RunBuild | undefined;
  readonly log?: BuildLog;
  /**
   * Whether a built image is also tagged in the engine with the name that Docker Compose would give
   * it. By default it is, if the file follows Compose's rules.
   */
  readonly givesNames?: boolean;
}

/**
 * Builds the images of all services with `build:`, stores them in the cluster, and returns each
 * image's digest and platforms, both by the image's and by the service's name. An unchanged image
 * keeps its digest, so that its tasks are not replaced.
 * @throws FleetError
 */
export async function buildImages(
  context: BuildContext,
  stack: string,
  file: StackFile,
  options: BuildOptions,
): Promise<BuiltImages> {
  const { lookup, flags } = options;
  const entries = { ...file.bases, ...file.services };
  const keys = Object.keys(file.services)
    .filter((key) => entries[key]!.build && flags.builds?.(key) !== "never");
  if (keys.length === 0) return {};
  const query = { filters: filtersText([], stackFilter(stack)) };
  const deployed = await context.client.get<ApiService[]>("/services", { query });
  // The original's next deployment would take a build that has its name in the engine.
  const hasFixedNames = Object.values(entries)
    .some((entry) => entry.build && (sharesName(entry) || entry.build.tags?.length));
  const sparesNames = hasFixedNames && await isClone(context.client, stack);
  const builder = await chooseBuilder(context, flags.buildOn);
  try {
    const run: Run = {
      context,
      builder,
      stack,
      file,
      entries: sparesNames ? mapValues(entries, withoutTags) : entries,
      deployed,
      lookup,
      flags,
      runBuild: options.runBuild ?? ((job, variables) => runDocker(context, job, variables)),
      log: options.log ?? new BuildLog(),
      givesNames: !sparesNames && (options.givesNames ?? rulesOf(file) === "compose"),
      say: flags.quiet ? () => {} : context.print,
    };
    const reused = await reuseImages(run, keys);
    const built = await buildInOrder(run, keys.filter((key) => !reused.has(key)));
    return byImageAndService(run, [...reused, ...built]);
  } finally {
    builder.close();
  }
}

const withoutTags = (entry: ServiceEntry): ServiceEntry =>
  entry.build ? { ...entry, build: { ...entry.build, tags: [] } } : entry;

function byImageAndService(run: Run, images: readonly [string, StoredImage][]): BuiltImages {
  const byName = new Map<string, StoredImage>();
  for (const [key, image] of images) {
    byName.set(imageNames(run, key).clusterTag, image);
    byName.set(stackService(run.stack, key), image);
  }
  return Object.fromEntries(byName);
}

/** The existing images that make a build needless. */
async function reuseImages(run: Run, keys: readonly string[]): Promise<ImagesByKey> {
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
