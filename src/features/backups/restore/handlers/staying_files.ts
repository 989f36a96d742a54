/** Asks the nodes which project parts a stack's restore or its undo must leave as they are. */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { isFolder, nameBatches } from "@/src/model/data/task_data.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import type { FoundFiles } from "../core/project_parts.ts";
import { whyFileStays } from "../core/staying_files.ts";
import type { JobPart } from "../../records/model/data_job.ts";

/** @param record has the paths of today */
export async function examineFiles(
  backend: Backend,
  parts: readonly JobPart[],
  record: StackRecord,
  signal: AbortSignal,
): Promise<FoundFiles> {
  const found = { staying: new Map<string, string>(), realPaths: new Map<string, string>() };
  const folder = record.State.Version?.Folder?.Path;
  if (folder === undefined) return found;
  const files = parts.filter((part) => isProjectPart(part) && isFolder(part.Name));
  for (const [nodeId, onNode] of Map.groupBy(files, ({ NodeID }) => NodeID)) {
    const names = onNode.map(({ Name }) => Name);
    const { data, realPaths } = await askNode(backend, nodeId, [folder, ...names], signal);
    for (const name of names) {
      const realPath = realPaths.get(name)!;
      const savedPath = record.Parts.find(({ Name }) => Name === name)?.RealPath;
      const file = { name, realPath, savedPath, data: data.get(name) };
      const reason = whyFileStays(file, realPaths.get(folder) || folder);
      if (reason) found.staying.set(name, reason);
      else found.realPaths.set(name, realPath);
    }
  }
  return found;
}

async function askNode(
  backend: Backend,
  nodeId: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<{ data: Map<string, NodeData>; realPaths: Map<string, string> }> {
  const link = nodeLink(backend);
  const data = new Map<string, NodeData>();
  const realPaths = new Map<string, string>();
  for (const paths of nameBatches([...new Set(names)])) {
    const present = await callNode(link, nodeId, DATA_CALLS.data, { folders: paths }, { signal });
    for (const file of present) data.set(file.name, file);
    const real = await callNode(link, nodeId, BACKUP_CALLS["real-paths"], { paths }, { signal });
    for (const [index, path] of paths.entries()) realPaths.set(path, real[index]!);
  }
  return { data, realPaths };
}
