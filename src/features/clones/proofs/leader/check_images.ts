/** Checks that a machine without this cluster's engines could get each image of a backup. */
import { callNode } from "@/src/model/calls/call_node.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";
import type { JobRun } from "@/src/features/backups/jobs/job_run.leader.ts";
import type { StackRecord } from "@/src/features/backups/records/model/stack_backup.ts";
import { fetchImageFiles } from "@/src/features/backups/restore/leader/saved_stack.ts";
import { IMAGE_CALLS } from "@/src/features/images/model/image_calls.ts";
import { type ImageUse, imageUseOf } from "@/src/features/images/model/own_images.ts";
import type { SavedImage } from "@/src/features/images/model/rescued_image.ts";
import { kindOf, withCause } from "@/src/base/errors.ts";
import { failed, type Objection, unprovable } from "../core/data_verdict.ts";

/** A vanished image weighs more than a registry that does not answer. */
export async function objectionToImages(
  run: JobRun,
  nodeId: string,
  { State, Images = [] }: StackRecord,
): Promise<Objection | undefined> {
  const uses = new Map(State.Services.map(imageUseOf).map((use) => [use.image, use]));
  let doubt: Objection | undefined;
  for (const use of uses.values()) {
    const saved = Images.find(({ Reference }) => Reference === use.image);
    const objection = saved
      ? await readFromRepository(run, nodeId, saved)
      : await askRegistry(run, nodeId, use);
    if (objection?.Outcome === "failed") return objection;
    doubt ??= objection;
  }
  return doubt;
}

/** The cluster's own copy proves nothing, so the files are always read. */
async function readFromRepository(
  run: JobRun,
  nodeId: string,
  saved: SavedImage,
): Promise<Objection | undefined> {
  try {
    await fetchImageFiles(run, nodeId, saved);
    return undefined;
  } catch (error) {
    if (kindOf(error) !== "not-found") throw error;
    return failed(withCause(`the image ${withoutDigest(saved.Reference)} is lost`, error));
  }
}

async function askRegistry(
  run: JobRun,
  nodeId: string,
  { image, auth }: ImageUse,
): Promise<Objection | undefined> {
  const origin = clusterImage(image)
    ? "gone"
    : await callNode(run, nodeId, IMAGE_CALLS["image-origin"], { image, auth }, run);
  if (origin === "served") return undefined;
  const name = withoutDigest(image);
  return origin === "gone"
    ? failed(`neither the backup nor a registry has the image ${name}`)
    : unprovable(`the registry of the image ${name} does not answer`);
}
