/** Plans where a stack's restore puts the project's mounted files, and who mounts them afterwards. */
import { isReady } from "@/src/core/data/location/reach.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { commonMounts, writtenSources } from "@/src/model/data/task_data.ts";
import type { Originals } from "@/src/model/project_files/originals_schema.ts";
import type { View } from "@/src/model/view.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { namesOf, othersMounting } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import type { StackRecord, StackState } from "../../records/model/stack_backup.ts";
import { nodesForBackups } from "../../repository/core/repository_access.ts";
import type { JobPart } from "../../records/model/data_job.ts";

type SavedPart = StackRecord["Parts"][number];

interface PlacedFiles {
  readonly Parts: readonly JobPart[];
  readonly Lines: readonly string[];
  readonly Warnings: readonly string[];
}

/** What the nodes have said of the project parts, by their names. */
export interface FoundFiles {
  /** Why a part must stay as it is. */
  readonly staying: ReadonlyMap<string, string>;
  /** Where each other part leads. The node checks that again before it replaces the part. */
  readonly realPaths: ReadonlyMap<string, string>;
}

/** For a plan that is made before the nodes are asked. */
export const NOTHING_FOUND: FoundFiles = { staying: new Map(), realPaths: new Map() };

/** The part with the path at which the node may replace it. */
export function withRealPath(
  { RealPath: _saved, ...part }: JobPart,
  { realPaths }: FoundFiles,
): JobPart {
  const RealPath = realPaths.get(part.Name);
  return RealPath === undefined ? part : { ...part, RealPath };
}

/** @param data the backup's data, with the nodes that will get it */
export function placeProjectParts(
  view: View,
  record: StackRecord,
  data: readonly StackPart[],
  found: FoundFiles,
): PlacedFiles {
  const Parts: JobPart[] = [];
  const Warnings: string[] = [];
  for (const part of record.Parts.filter(isProjectPart)) {
    const NodeID = nodeFor(view, part, data);
    const obstacle = obstacleTo(view, record, part.Name) ?? found.staying.get(part.Name);
    if (NodeID !== undefined && obstacle === undefined) {
      Parts.push(
        withRealPath({ Name: part.Name, NodeID, Slots: [], Snapshot: part.Snapshot }, found),
      );
    } else {
      Warnings.push(`${part.Name} stays as it is, because ${obstacle ?? "no node is ready"}`);
    }
  }
  const Lines = [...Map.groupBy(Parts, ({ NodeID }) => NodeID)].map(([nodeId, parts]) =>
    `the project's ${namesOf(parts).join(", ")}: restored on ${nameOfNode(view, nodeId)}`
  );
  return { Parts, Lines, Warnings };
}

/** The node that had the files. If it is lost, they follow the data that was saved with them. */
function nodeFor(view: View, part: SavedPart, data: readonly StackPart[]): string | undefined {
  const former = [...view.nodesNamed(part.Node)].find(({ ID }) => isReady(view, ID));
  const neighbour = data.find(({ Snapshot }) => Snapshot === part.Snapshot) ?? data[0];
  return former?.ID ?? neighbour?.NodeID ?? nodesForBackups(view)[0]?.ID;
}

/** Why the path is no longer the stack's to replace. */
function obstacleTo(view: View, { Stack, State }: StackRecord, path: string): string | undefined {
  const writer = othersMounting(view, Stack, path)
    .find(({ Spec }) => writtenSources(Spec.TaskTemplate).includes(path));
  if (writer) return `${writer.Spec.Name} keeps its data there`;
  const folder = versionInUse(view, Stack)?.Folder?.Path;
  // The record has today's folder, unless that is on no node or may not be written to.
  const hasMoved = folder !== undefined && folder !== State.Version?.Folder?.Path;
  // A service can run on its copy of an original, but has no copy of a plain mount.
  const isNeeded = State.Services.flatMap(({ TaskTemplate }) => commonMounts(TaskTemplate))
    .some(({ name }) => name === path);
  return hasMoved && !isNeeded ? `the project is in ${folder} now` : undefined;
}

/**
 * Lets each service mount the restored files that it had mounted at the backup.
 * @param written for each service, the originals that were made from the backup's copies
 */
export function withRestoredOriginals(
  { Originals: saved = {} }: StackState,
  parts: readonly StackPart[],
  written: Readonly<Record<string, Originals>>,
): Record<string, Originals> {
  const nodeByPath = new Map(parts.filter(isProjectPart).map(({ Name, NodeID }) => [Name, NodeID]));
  const result = { ...written };
  for (const [service, { Files, NeedsReadable = false }] of Object.entries(saved)) {
    // The copies get new ids, which the deployment fills in.
    const restored = Files.filter(({ Source }) => nodeByPath.has(Source))
      .map(({ CopyID: _copyId, IsEdited: _isEdited, ...file }) => file);
    if (restored.length === 0) continue;
    const others = (written[service]?.Files ?? [])
      .filter(({ Target }) => !restored.some((file) => file.Target === Target));
    const NodeID = nodeByPath.get(restored[0]!.Source)!;
    result[service] = { NodeID, Files: [...restored, ...others], NeedsReadable };
  }
  return result;
}
