/**
 * Before a safe update stops an app, the app's nodes test that its volumes and folders still
 * respond. A network mount can hang while the running app goes on working.
 */
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { commonMounts, isDataName, nameBatches } from "@/src/model/data/task_data.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { onAllNodes } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { liveTasks, servicesOf } from "../../job/core/records.ts";
import { callWithin, type Run } from "../../job/update_run.leader.ts";

const CHECK_MS = 60_000;

/** The names of the volumes and the paths of the folders that a service mounts. */
function sourcesOf({ TaskTemplate }: ServiceSpec): string[] {
  const sources = (TaskTemplate?.ContainerSpec?.Mounts ?? []).map(({ Source = "" }) => Source);
  return [...commonMounts(TaskTemplate).map(({ name }) => name), ...sources.filter(isDataName)];
}

/**
 * With a mount that hangs, neither the new version nor the old one could start again.
 * @throws FleetError that names the node and the mount
 */
export async function checkMounts(run: Run, specs: readonly ServiceSpec[]): Promise<void> {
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
