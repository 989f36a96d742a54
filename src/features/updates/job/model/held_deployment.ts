/**
 * Reads the arguments of the deployment that a safe update postpones until its checkpoint exists.
 * The job stores them as JSON in its field `Wish`.
 */
import { maybeJson } from "@/src/base/parse_json.ts";
import { decode } from "@/src/model/json.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { DeploymentOrder } from "@/src/features/stacks/plan/deploy_arguments.model.ts";
import { isRollback, type Job, updateJobs } from "./update.ts";
import { imagePull } from "@/src/features/stacks/images/model/early_pull.ts";
import type { View } from "@/src/model/view.ts";

/** The specs of the services that a deployment creates or updates. */
export function specsOf({ writes = [] }: Pick<DeploymentOrder, "writes">): ServiceSpec[] {
  return writes.flatMap((write) =>
    write.method === "service.create" || write.method === "service.update" ? [write.args.spec] : []
  );
}

/** The postponed deployment. Throws for a rollback, and after the job has deployed it. */
export const heldDeployment = (job: Job): DeploymentOrder =>
  decode(DeploymentOrder, maybeJson(job.Wish ?? ""), "the update's deployment");

/** The specs that the job will start: the new ones, or those of a rollback's checkpoint. */
export const comingSpecs = (job: Job): readonly ServiceSpec[] =>
  isRollback(job) ? job.Before.Services : specsOf(heldDeployment(job));

/** The images that safe updates have the node pull now, before it has a task with them. */
export function imagesToPull(view: View, nodeId: string): string[] {
  return updateJobs(view)
    .flatMap((job) => job.Step === "prepare" ? comingSpecs(job) : [])
    .flatMap((spec) => imagePull(view, spec) ?? [])
    .filter((pull) => pull.nodes.some((node) => node.nodeId === nodeId))
    .map((pull) => pull.image);
}
