/** Asks the nodes which project parts of a backup are really the project's own files. */
import { FleetError } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { isFolder, isInside, nameBatches } from "@/src/model/data/task_data.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import { excludeFlags } from "../uncovered.model.ts";
import type { JobPart } from "../../records/model/data_job.ts";

/**
 * Leaves out the project parts that are missing, are on a network file system, or lead out of the
 * project by a link. The parts of a silent node stay, so that the backup reports them as missing.
 * A part behind a link gets its `RealPath`.
 * @throws FleetError not-found if no part is left
 */
export async function withPresentFiles(
  run: JobRun,
  stack: string,
  parts: readonly StackPart[],
): Promise<JobPart[]> {
  const folder = versionInUse(run.store, stack)?.Folder?.Path;
  if (folder === undefined) return [...parts];
  const absent: StackPart[] = [];
  const realPaths = new Map<StackPart, string | undefined>();
  for (const [nodeId, files] of Map.groupBy(parts.filter(isProjectPart), ({ NodeID }) => NodeID)) {
    const found = await describe(run, nodeId, [folder, ...namesOf(files)]).catch(() => undefined);
    run.signal.throwIfAborted();
    if (!found) continue;
    absent.push(...files.filter(({ Name }) => !isOwnFile(found, Name, folder)));
    for (const file of files) realPaths.set(file, found.get(file.Name)?.path);
  }
  const present = parts.filter((part) => !absent.includes(part)).map((part) => {
    const RealPath = realPaths.get(part);
    return RealPath === undefined ? part : { ...part, RealPath };
  });
  if (present.length > 0) return present;
  throw new FleetError(
    "not-found",
    `${stack} has no data, and its mounted files are not in ${folder} on a local disk: put them back, or run fleet stack backup ${
      excludeFlags(absent)
    } ${stack}`,
  );
}

async function describe(run: JobRun, nodeId: string, paths: readonly string[]) {
  const found = new Map<string, NodeData>();
  for (const folders of nameBatches(paths)) {
    const answer = await callNode(run, nodeId, DATA_CALLS.data, { folders }, run);
    for (const data of answer) found.set(data.name, data);
  }
  return found;
}

function isOwnFile(found: ReadonlyMap<string, NodeData>, name: string, folder: string): boolean {
  const file = found.get(name);
  if (!file || file.isShared) return false;
  if (!isFolder(name)) return true;
  // The node reports a `path` only where a link leads elsewhere.
  return isInside(`${file.path ?? name}/`, found.get(folder)?.path ?? folder);
}
