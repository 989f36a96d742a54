/**
 * The first step of a safe update or a rollback: all slow work that can be done while the app still
 * serves. A failure in this step leaves the app untouched.
 */
import { FleetError } from "@/src/base/errors.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { cleanPath, commonMounts, isDataName, nameBatches } from "@/src/model/data/task_data.ts";
import { type JobLink, onAllNodes } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { lacksConsent, roomPlan } from "@/src/features/volumes/replace/model/old_data_words.ts";
import { replaceOnNodes } from "@/src/features/volumes/replace/calls/replace_steps.ts";
import { comingSpecs } from "../../job/model/held_deployment.ts";
import { liveTasks, servicesOf } from "../../job/core/records.ts";
import { heldImage, imagePull } from "@/src/features/stacks/images/model/early_pull.ts";
import { isRollback, type OldVersion } from "../../job/model/update.ts";
import {
  callWithin,
  onCheckpoints,
  type Run,
  sharesToRestore,
} from "../../job/update_run.leader.ts";
import { observeOldVersion } from "../../trial/leader/old_version.ts";
import { ENGINE_IMAGE_CALLS } from "@/src/features/stacks/images/model/engine_image_calls.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { checkCanStartAgain } from "@/src/model/nodes/engine_chains.ts";

const PULL_MS = 30 * 60_000;
const CHECK_MS = 60_000;

/**
 * Returns how the old version's ports answer, which the new version must match. A rollback compares
 * no ports, so its result is empty.
 */
export async function prepare(run: Run): Promise<OldVersion> {
  const { job, store, stack } = run;
  const specs = comingSpecs(job);
  await checkCanStart(run, specs);
  if (!isRollback(job)) {
    for (const service of servicesOf(store, stack)) await ensureOldImage(run, service);
  }
  for (const spec of specs) await pullNewImage(run, spec);
  if (isRollback(job)) {
    await onCheckpoints(run, "check");
    await stageRollback(run);
  } else {
    await onCheckpoints(run, "copy");
  }
  // The copy can have taken hours.
  await checkCanStart(run, specs);
  return isRollback(job) ? { Probes: [] } : await observeOldVersion(run);
}

/** @throws FleetError if a node could start neither the new version nor the old one */
async function checkCanStart(run: Run, specs: readonly ServiceSpec[]): Promise<void> {
  const { store, stack } = run;
  const tasks = servicesOf(store, stack).flatMap((service) => liveTasks(store, service));
  await checkCanStartAgain(run, tasks);
  await checkMounts(run, specs);
}

/**
 * Has the nodes put the checkpoint's data beside the present data.
 * @throws FleetError invalid if present data must be deleted for space, and nobody has allowed that
 */
async function stageRollback(run: Run): Promise<void> {
  const { Overwrites } = roomPlan(await replaceOnNodes(run, "stage", sharesToRestore(run)));
  if (Overwrites && !run.job.Overwrite) throw lacksConsent(Overwrites);
}

/** Makes sure that the service's nodes can start its present image again without a registry. */
async function ensureOldImage(run: Run, service: Service): Promise<void> {
  const { image = "", auth = "", nodes = [] } = heldImage(run.store, service) ?? {};
  await onAllNodes(run, nodes, ({ nodeId }, link) => pullOnNode(link, nodeId, { image, auth }));
}

/**
 * Has the nodes that run the service pull its new image. If only digests change, a new `VOLUME` in
 * the image is refused, because only a deployment of the files gives such a volume a name.
 */
async function pullNewImage(run: Run, spec: ServiceSpec): Promise<void> {
  const pull = imagePull(run.store, spec);
  if (!pull) return;
  const { image, old, auth, nodes } = pull;
  const mounts = spec.TaskTemplate?.ContainerSpec?.Mounts ?? [];
  await onAllNodes(run, nodes, async ({ nodeId }, link) => {
    const newPaths = await pullOnNode(link, nodeId, { image, auth });
    if (!run.job.OnlyImages || !followsCompose(spec.Labels) || newPaths.length === 0) return;
    const oldPaths = await pullOnNode(link, nodeId, { image: old, auth });
    const knownPaths = [...oldPaths, ...mounts.map(({ Target = "" }) => cleanPath(Target))];
    const added = newPaths.find((path) => !knownPaths.includes(path));
    if (added === undefined) return;
    throw new FleetError(
      "conflict",
      `the new image of ${spec.Name} keeps data in ${added}, which has no volume yet: take it with fleet up --safe --pull always`,
    );
  });
}

/** Has the node pull the image. Returns the paths at which the image declares volumes. */
async function pullOnNode(
  link: JobLink,
  nodeId: string,
  args: { readonly image: string; readonly auth: string },
): Promise<string[]> {
  const call = ENGINE_IMAGE_CALLS["update-image"];
  const paths = await callWithin(link, { nodeId, limitMs: PULL_MS }, call, args);
  return paths.map(cleanPath);
}

/** The names of the volumes and the paths of the folders that a service mounts. */
function sourcesOf({ TaskTemplate }: ServiceSpec): string[] {
  const sources = (TaskTemplate?.ContainerSpec?.Mounts ?? []).map(({ Source = "" }) => Source);
  return [...commonMounts(TaskTemplate).map(({ name }) => name), ...sources.filter(isDataName)];
}

/**
 * Before a safe update stops an app, the app's nodes test that its volumes and folders still
 * respond. A network mount can hang while the running app goes on working. With a mount that hangs,
 * neither the new version nor the old one could start again.
 * @throws FleetError that names the node and the mount
 */
async function checkMounts(run: Run, specs: readonly ServiceSpec[]): Promise<void> {
  await onAllNodes(run, mountsByNode(run, specs), async ({ nodeId, sources }, link) => {
    for (const names of nameBatches(sources)) {
      await callWithin(link, { nodeId, limitMs: CHECK_MS }, DATA_CALLS["data-mounts"], { names });
    }
  });
}

/** For each node with a task of the stack, what the task's service mounts now or with `specs`. */
function mountsByNode(
  { store, stack }: Run,
  specs: readonly ServiceSpec[],
): { nodeId: string; sources: string[] }[] {
  const byNode = new Map<string, string[]>();
  for (const service of servicesOf(store, stack)) {
    const nextSpecs = specs.filter(({ Name }) => Name === service.Spec.Name);
    const sources = [service.Spec, ...nextSpecs].flatMap(sourcesOf);
    if (!sources[0]) continue;
    for (const { NodeID = "" } of liveTasks(store, service)) {
      byNode.set(NodeID, [...byNode.get(NodeID) ?? [], ...sources]);
    }
  }
  return [...byNode].map(([nodeId, sources]) => ({ nodeId, sources: [...new Set(sources)] }));
}
