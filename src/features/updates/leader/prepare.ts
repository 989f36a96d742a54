/** The work while the app still serves: images, the copy of its data, and how its ports answer. */
import { FleetError } from "../../../base/errors.ts";
import type { NodeCallOptions } from "../../../model/call_node.ts";
import { callNode } from "../../../model/call_node.ts";
import { followsCompose } from "../../../model/compose_labels.ts";
import { settingsOf } from "../../../model/container_settings.ts";
import type { ServiceSpec } from "../../../model/service_spec.ts";
import { cleanPath } from "../../../model/task_data.ts";
import { imageOf, liveTasks, specsOf, wishOf } from "../core/job.ts";
import { probesOf } from "../core/probes.ts";
import type { Probe } from "../model/update.ts";
import { UPDATE_CALLS } from "../model/update_calls.ts";
import { onCheckpoints, onNode, patiently } from "./run.ts";
import type { Run } from "./run.ts";
import { checkMounts } from "./mounts.ts";
import { statusAt } from "./verdict.ts";

const PULL_MS = 30 * 60_000;

/** Returns the ports that the new version must answer at. */
export async function prepare(run: Run): Promise<Probe[]> {
  const { job, store, stack } = run;
  const specs = job.IsRollback ? job.Before.Services : specsOf(wishOf(job));
  for (const spec of specs) await pull(run, spec);
  await patiently(run, () => onCheckpoints(run, job.IsRollback ? "check" : "copy"));
  await checkMounts(run, specs);
  const answering = await Promise.all(
    (job.IsRollback ? [] : probesOf(store, stack)).map(async (probe): Promise<Probe[]> => {
      const status = await patiently(run, () => statusAt(run, probe));
      const { Service, Port } = probe;
      return status === null ? [] : status > 0 && status < 500 ? [probe] : [{ Service, Port }];
    }),
  );
  return answering.flat();
}

/** Has the nodes that run the service pull its new image. */
async function pull(run: Run, spec: ServiceSpec): Promise<void> {
  const service = run.store.byName("service", spec.Name ?? "");
  const { PullOptions, Mounts = [], ...container } = spec.TaskTemplate?.ContainerSpec ?? {};
  const [image, old] = [imageOf(spec), imageOf(service?.Spec)];
  // The task itself gets an image that has no digest, or a platform of its own.
  if (!service || image === old || !image.includes("@") || settingsOf(container).platform) return;
  const auth = (PullOptions ?? service.Spec.TaskTemplate?.ContainerSpec?.PullOptions)?.RegistryAuth;
  const nodes = new Set(liveTasks(run.store, service).flatMap(({ NodeID }) => NodeID ?? []));
  await Promise.all([...nodes].map(async (nodeId) => {
    const volumesOf = async (image: string) => {
      const ask = (options: NodeCallOptions) =>
        callNode(run, nodeId, UPDATE_CALLS["update-image"], { image, auth: auth ?? "" }, options);
      return (await patiently(run, () => onNode(run, { nodeId, limitMs: PULL_MS }, ask))).map(
        cleanPath,
      );
    };
    const paths = await volumesOf(image);
    if (!run.job.OnlyImages || !followsCompose(spec.Labels) || paths.length === 0) return;
    const known = [...await volumesOf(old), ...Mounts.map(({ Target = "" }) => cleanPath(Target))];
    const added = paths.find((path) => !known.includes(path));
    if (added === undefined) return;
    throw new FleetError(
      "conflict",
      `the new image of ${spec.Name} keeps data in ${added}, which has no volume yet: take it with fleet up --safe --pull always`,
    );
  }));
}
