/** Handles a request for a clone: finds its source, plans it, asks the nodes, and starts the job. */
import { nodeLink } from "@/src/api/node_answer.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { FleetError } from "@/src/base/errors.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { damagedWarning } from "@/src/features/backups/records/model/damage_words.ts";
import { partialWarning } from "@/src/features/backups/records/model/missing_parts.ts";
import { backupsOf } from "@/src/features/backups/restore/handlers/list_backups.ts";
import {
  chosenBackup,
  readRecord,
} from "@/src/features/backups/restore/handlers/restore_request.ts";
import { partsOf } from "@/src/features/volumes/inventory/core/cover.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { nodesWithVolumes } from "@/src/features/volumes/inventory/core/volume_users.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { leftTrees, reportedTrees } from "@/src/features/volumes/kept/kept_trees.core.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { CloneAnswer, CloneRequest } from "../records/model/clone_api.ts";
import type { ClonePart } from "../records/model/clone_draft.ts";
import { chooseNodes } from "./choose_nodes.calls.ts";
import { type CloneSource, keptSource, liveSource, sourceOfBackup } from "./core/clone_sources.ts";
import { draftClone } from "./core/draft_clone.ts";

/** @throws FleetError before any change */
export async function requestClone(
  parts: RouteParts,
  stack: string,
  request: CloneRequest,
  signal: AbortSignal,
): Promise<CloneAnswer> {
  const { own, person } = parts;
  const { Name: name, Without: without, Open: isOpen } = request;
  const source = await findSource(parts, stack, request, signal);
  const { value: draft, stale } = await own.read(
    (view, nowMs) => draftClone(view, { name, source, without, isOpen, person, nowMs }),
    signal,
  );
  const placed = await chooseNodes(nodeLink(own), draft, signal);
  const { value: Lines } = await own.read((view) => linesOf(view, placed), signal);
  const Folders = placed.map(({ SavedAs }) => SavedAs!).filter(isFolder);
  const answer = { Name: name, Lines, Warnings: draft.warnings, Folders };
  if (request.DryRun) return answer;
  if (stale) throw new FleetError("unavailable", "no majority of managers answers: try again");
  const call = { name, kind: "clone", clone: draft.clone, parts: placed, job: draft.job } as const;
  const { id } = await own.call("clone.start", call, signal);
  return { ...answer, ID: id };
}

async function findSource(
  parts: RouteParts,
  stack: string,
  { Backup, Kept }: CloneRequest,
  signal: AbortSignal,
): Promise<CloneSource> {
  if (Backup !== undefined && Kept !== undefined) {
    throw new FleetError("invalid", "a clone has one source: give either --backup or --kept");
  }
  if (Backup !== undefined) return await findBackup(parts, stack, Backup, signal);
  if (Kept !== undefined) return await findKept(parts, stack, Kept, signal);
  return (await parts.own.read((view, nowMs) => liveSource(view, stack, nowMs), signal)).value;
}

async function findBackup(
  { own, person, recordSeal }: RouteParts,
  stack: string,
  wanted: string,
  signal: AbortSignal,
): Promise<CloneSource> {
  const backup = chosenBackup(await backupsOf(own, stack, person, signal), stack, wanted);
  const record = await readRecord(own, backup, recordSeal, signal);
  const { value: source } = await own.read((view) => sourceOfBackup(view, record, backup), signal);
  const warnings = [
    ...backup.Damaged ? [damagedWarning(backup.ID)] : [],
    ...backup.Missing ? [partialWarning(backup)] : [],
  ];
  return { ...source, warnings };
}

/** A node that does not answer has no data that a clone could get now. */
async function findKept(
  { own }: RouteParts,
  stack: string,
  id: string,
  signal: AbortSignal,
): Promise<CloneSource> {
  const { value: { nodes, names } } = await own.read(
    (view) => ({ nodes: nodesWithVolumes(view), names: namesOf(partsOf(view, stack)) }),
    signal,
  );
  const reports = await Promise.all(nodes.map(async ({ id: nodeId }) => {
    const answer = await callNode(nodeLink(own), nodeId, DATA_CALLS["kept-trees"], { names }, {
      signal,
    }).catch(() => undefined);
    return { nodeId, trees: answer?.Trees ?? [] };
  }));
  const { value } = await own.read((view, nowMs) => {
    const reported = reports.flatMap(({ nodeId, trees }) =>
      reportedTrees(view, nodeId, trees, nowMs)
    );
    return keptSource(view, stack, { id, trees: [...leftTrees(view), ...reported] });
  }, signal);
  return value;
}

function linesOf(view: View, parts: readonly ClonePart[]): string[] {
  return [...Map.groupBy(parts, ({ NodeID }) => NodeID)].map(([nodeId, onNode]) => {
    const titles = onNode.map(({ SavedAs }) => dataTitle(SavedAs!)).join(", ");
    return `${titles}: to be copied to ${nameOfNode(view, nodeId)}`;
  });
}
