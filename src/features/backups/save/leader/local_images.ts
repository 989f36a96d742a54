/** Finds the images of a stack that may exist only in an engine, and so are in no backup. */
import { callNode } from "@/src/model/calls/call_node.ts";
import { clusterImage, storedAs } from "@/src/model/images/cluster_image.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { heldName, isFromEngine } from "@/src/features/images/model/engine_copy.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { FIND_IMAGE_CALLS } from "@/src/features/stacks/images/model/find_image_call.ts";

/** The services' local images. `parts` is the saved data, whose first node is asked. */
export async function localImages(
  run: JobRun,
  state: StackState,
  parts: readonly StackPart[],
): Promise<string[]> {
  const images = state.Services.flatMap((service) =>
    service.TaskTemplate?.ContainerSpec?.Image ?? []
  );
  const local: string[] = [];
  for (const image of new Set(images)) {
    if (await isLocal(run, image, parts[0]!.NodeID)) local.push(withoutDigest(image));
  }
  return local;
}

/** Whether the image may be only in an engine, and neither in a registry nor in the cluster. */
async function isLocal(run: JobRun, image: string, nodeId: string): Promise<boolean> {
  // The images that the cluster stores itself are saved with the cluster's state.
  if (clusterImage(image) || isFromEngine(run.store, image)) return false;
  // A deployment gives an image no digest if it has found the image only in an engine.
  const hasValidDigest = storedAs(image) !== undefined;
  if (!hasValidDigest) return !image.includes("@");
  // This image has a digest, which does not tell where it came from. If a deployment has found it
  // only in the engine, it has given it a second name there (`heldName`). So the node is asked.
  const args = { image: heldName(taggedImage(withoutDigest(image))), asksRegistry: false };
  const answer = await callNode(run, nodeId, FIND_IMAGE_CALLS["find-image"], args, run).catch(
    () => {},
  );
  return answer === "here";
}
