/**
 * The state of one run that gets a project's images into the cluster, and the steps that new and
 * reused images share.
 */
import type { ApiService } from "@/src/client/api_types.ts";
import type { BuildLog } from "@/src/core/stack/build/build_log.ts";
import { builtImage, localImage } from "@/src/core/stack/naming.ts";
import type { ServiceEntry, StackFile } from "@/src/core/stack/stack_file.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import type { BuildContext, BuildFlags } from "./build_context.ts";
import type { Builder } from "./choose_builder.ts";
import type { RunBuild } from "./docker_build.ts";
import { describeImage, sharesName, type StoredImage } from "./own_build.ts";
import type { ImageNames } from "./existing_image.ts";

/**
 * The values that all steps of one call of `buildImages` share. A service's "key" is its name
 * in the compose file, such as `web`.
 */
export interface Run {
  readonly context: BuildContext;
  /** The Docker Engine that builds the images. */
  readonly builder: Builder;
  readonly stack: string;
  readonly file: StackFile;
  /** The file's services by their keys, and those that are only built as the bases of others. */
  readonly entries: Readonly<Record<string, ServiceEntry>>;
  /** The stack's services that the cluster has now. */
  readonly deployed: readonly ApiService[];
  readonly lookup: Lookup;
  readonly flags: BuildFlags;
  readonly runBuild: RunBuild;
  readonly log: BuildLog;
  /** Whether a built image also gets its `composeName` in the engine. */
  readonly givesNames: boolean;
  /** Prints a line, unless the flag `quiet` is set. */
  readonly say: (line: string) => void;
}

/** Images in the cluster, by the keys of their services in the file. */
export type ImagesByKey = Map<string, StoredImage>;

export function imageNames({ stack, entries, deployed }: Run, key: string): ImageNames {
  const clusterTag = taggedImage(builtImage(stack, key, entries[key]!));
  const service = deployed.find(({ Spec }) => Spec.Name === stackService(stack, key));
  const image = service?.Spec.TaskTemplate?.ContainerSpec?.Image;
  const runningImage = image?.startsWith(`${clusterTag}@`) ? image : undefined;
  return { clusterTag, runningImage, composeName: localImage(stack, key, entries[key]!) };
}

/**
 * Returns the digest and platforms of the stored image `reference`. If other projects can use the
 * same name, it also tells the cluster that this project has built the image.
 */
export async function recordBuild(run: Run, key: string, reference: string): Promise<StoredImage> {
  const cluster = run.context.client;
  const image = await describeImage(cluster, reference);
  if (sharesName(run.entries[key]!)) {
    const body = {
      Stack: run.stack,
      Image: `${imageNames(run, key).clusterTag}@${image.Descriptor.digest}`,
    };
    await cluster.post("/fleet/images/built", { body });
  }
  return image;
}
