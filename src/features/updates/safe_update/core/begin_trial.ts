/**
 * Begins the trial of a safe update in one transaction, which deploys the new version and holds
 * each service.
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import { perform } from "@/src/core/control/perform.ts";
import { timeText } from "@/src/model/meta.ts";
import { DEFAULT_TIMEOUT_MS } from "@/src/features/stacks/records/model/stack.ts";
import { mayOpenEarly } from "../../job/core/early_opening.ts";
import type { Job } from "../../job/model/update.ts";
import { hasData, releaseServices, servicesOf, setHold } from "../../job/core/records.ts";
import { heldDeployment, specsOf } from "../../job/model/held_deployment.ts";
import { pastField, resumeServices } from "../../job/core/return_to_checkpoint.ts";
import type { DeploymentOrder } from "@/src/features/stacks/plan/deploy_arguments.model.ts";
import { putJob } from "@/src/core/control/jobs.ts";

/** The longest trial of a new version, in the step `judge`. An app with data is closed so long. */
const MAX_TRIAL_MS = 6 * 3_600_000;

/** Deploys the new version, and enters the step `judge`. A stack with data stays closed. */
export function beginTrial(context: ControlContext, stack: string, job: Job): void {
  const { tx, nowMs } = context;
  const order = heldDeployment(job);
  // `Wish` holds the postponed deployment, which is not needed after this step. `Past` lists the
  // services that had completed or failed, so that they do not run again. It moves from the job
  // into its checkpoint, updated with the tasks that have ended since.
  const { Wish: _, Past = [], ...keptFields } = job;
  const checkpointPast = pastField(tx, stack, Past);
  // The job and its holds would refuse the new specs. They are removed here, and put back below.
  releaseServices(tx, stack, { areStopped: hasData(job) });
  resumeServices(context, stack, Past);
  const timeoutMs = deployNewVersion(context, job, order);
  setHold(tx, servicesOf(tx, stack), hasData(job) ? "closed" : "fixed");
  const Before = { ...job.Before, ...checkpointPast, StoppedAt: timeText(nowMs) };
  const JudgedUntil = timeText(nowMs + timeoutMs);
  putJob(tx, { ...keptFields, Step: "judge", Before, JudgedUntil });
  if (!mayOpenEarly(tx, stack)) return;
  for (const service of servicesOf(tx, stack)) {
    tx.update("service", { ...service, KeepsProgram: true });
  }
}

/** Carries out the deployment that the job has postponed. Returns its timeout in milliseconds. */
function deployNewVersion(context: ControlContext, job: Job, order: DeploymentOrder): number {
  // Nobody could change the specs meanwhile, but the holds have changed the services' versions.
  const writes = (order.writes ?? []).map((write) => {
    if (write.method !== "service.update") return write;
    const version = context.tx.get("service", write.args.id)!.Version.Index;
    return { ...write, args: { ...write.args, version } };
  });
  // If only digests change, the specs are written directly, so that they keep their secrets.
  // `stack.deploy` would look up each secret by name, and could find that of an undone version.
  if (job.OnlyImages) {
    for (const { method, args } of writes) perform(context, method, args);
  }
  const changed = specsOf(order).map(({ Name = "" }) => Name);
  // `Working` names the services that ran before the update. The deployment waits for them too.
  const stopped = hasData(job) ? job.Working : [];
  const TimeoutMs = Math.min(order.job?.TimeoutMs ?? DEFAULT_TIMEOUT_MS, MAX_TRIAL_MS);
  const { deployment } = perform(context, "stack.deploy", {
    ...order,
    writes: job.OnlyImages ? [] : writes,
    restarted: [...changed, ...stopped],
    job: { TimeoutMs, Goal: "stable", FailsFast: true },
  });
  return deployment.TimeoutMs;
}
