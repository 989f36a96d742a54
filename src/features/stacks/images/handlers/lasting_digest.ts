/**
 * Finds a digest by which all nodes can pull an image of this node's engine. If no registry serves
 * the image, it is copied into the cluster's own registry.
 */
import { messageOf, withCause } from "@/src/base/errors.ts";
import type { ObservedStack } from "@/src/core/stack/plan/plan.ts";
import { pullProblem } from "@/src/model/images/pull_problem.ts";
import { engineCopy, heldName } from "@/src/features/images/model/engine_copy.ts";
import { digestOf } from "./engine_images.ts";
import type { ImageSources } from "./image_sources.ts";
import type { Choice, Local } from "./image_choice.ts";

/**
 * A digest by which every node gets the image, also after the engine's tag has moved on. The
 * cluster stores the image if no registry serves it. Undefined if that fails, and the engine has no
 * digest.
 */
export async function lastingDigest(local: Local, choice: Choice): Promise<string | undefined> {
  const { tag, image } = local;
  const known = knownDigest(local, choice.observed);
  // A dry run stores nothing, so the image's id stands in for a missing digest.
  const digest = choice.request.DryRun ? known ?? image.Id : await maybeStore(local, known, choice);
  if (digest) choice.sources.addAlias(`${tag}@${digest}`, image);
  return digest;
}

/** The digest of the cluster's copy of the image, or else the engine's digest, if it has one. */
export function knownDigest({ tag, image }: Local, { pushed }: ObservedStack): string | undefined {
  // `engineCopy` names the image's copy in the cluster's registry, whether or not it exists.
  // `pushed` returns the digest that this registry has under a name.
  const copy = engineCopy(tag, image.Id);
  return (copy && pushed?.(copy.name, copy.tag)) ?? digestOf(tag, image);
}

/**
 * Stores the image in the cluster, unless it is there already or a registry serves it. An image
 * that only the engine keeps gets a second name there, so that it outlasts a move of its tag.
 * @returns the digest of the new copy, or else `digest`
 */
async function maybeStore(
  local: Local,
  digest: string | undefined,
  { sources, observed, warn }: Choice,
): Promise<string | undefined> {
  const { tag, image } = local;
  const copy = engineCopy(tag, image.Id);
  if (!copy) return digest;
  if (digest && observed.pushed?.(copy.name, digest)) return digest;
  const origin = await originOf(local, sources);
  if (origin === "registry") return digest;
  // If the registry does not answer, a copy is worth its room only if other nodes need it.
  if (origin === "engine" || !await sources.isOnlyNode()) {
    const stored = await sources.storeInCluster(image, copy).catch((error) =>
      warn(withCause(`${tag} was not stored in the cluster, so only this node has it`, error))
    );
    if (stored) return stored;
  }
  if (!digest) return undefined;
  await sources.engine.tag(image.Id, heldName(tag)).catch((error) =>
    warn(withCause(`${tag} can be lost when its tag moves`, error))
  );
  return digest;
}

/** Whether a registry serves the image, or only the engine has it. */
export async function originOf(
  { tag, image }: Local,
  sources: ImageSources,
): Promise<"registry" | "engine" | "unknown"> {
  const digest = digestOf(tag, image);
  if (!digest) return "engine";
  // The classic store learns a digest only from a registry. In containerd's store it is the id.
  if (digest !== image.Id) return "registry";
  try {
    // Either lookup throws if the registry lacks the image. The tag may have moved on there.
    const { Descriptor } = await sources.ofRegistry(tag);
    if (Descriptor?.digest !== digest) await sources.ofRegistry(`${tag}@${digest}`);
    return "registry";
  } catch (error) {
    const problem = pullProblem({ message: messageOf(error) });
    return problem === "not-found" || problem === "unauthorized" ? "engine" : "unknown";
  }
}
