/**
 * Before a move stops its tasks, it asks the target for the host's folders that they mount and that
 * do not move, such as a read-only `/mnt/films`. The scheduler's filter for such a path learns of
 * its lack only from a failed start, which would come after the data has moved.
 */
import { FleetError } from "@/src/base/errors.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { bindSources } from "@/src/core/scheduler/node_info.ts";
import { cleanPath, isDataName, overlaps } from "@/src/model/data/task_data.ts";
import type { VolumeMove } from "@/src/model/data/volume.ts";
import { callWithRetries, type JobLink } from "../../jobs/job_link.calls.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import { runningTasksWith } from "./pull_images.ts";
import { reservedMove } from "@/src/core/data/jobs/reservation.ts";

const MAX_PATHS = 50;

/** @throws FleetError conflict if the target lacks a path that the source has */
export async function checkHostPaths(
  link: JobLink,
  move: VolumeMove,
  names: readonly string[],
): Promise<void> {
  const { store } = link;
  const arriving = [...store.all("volume")].filter((volume) =>
    reservedMove(volume)?.To === move.To
  );
  const mounts = names.flatMap((name) => runningTasksWith(store, name, move.From))
    .flatMap((task) => bindSources(task).map((source) => ({ task, path: cleanPath(source) })))
    .filter(({ path }) => isDataName(path) && !arriving.some(({ ID }) => overlaps(ID, path)));
  const folders = [...new Set(mounts.map(({ path }) => path))].slice(0, MAX_PATHS);
  if (folders.length === 0) return;
  const pathsOn = async (nodeId: string): Promise<string[]> =>
    (await callWithRetries(link, nodeId, DATA_CALLS.data, { folders })).map(({ name }) => name);
  const onSource = await pathsOn(move.From);
  const onTarget = await pathsOn(move.To);
  const missing = mounts.find(({ path }) => onSource.includes(path) && !onTarget.includes(path));
  if (!missing) return;
  const service = missing.task.ServiceAnnotations?.Name;
  throw new FleetError(
    "conflict",
    `${
      nameOfNode(store, move.To)
    } lacks the path ${missing.path}, which ${service} mounts: create or mount it there`,
  );
}
