/**
 * Plans `fleet stack restore`: it decides on which nodes the backup's data goes, and collects the
 * lines and warnings that the person reads before consenting.
 */
import { withCause } from "@/src/base/errors.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { nameOfNode, nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { isReplica } from "@/src/model/data/volume_backup.ts";
import { linkedBySlots } from "../../records/model/snapshot.ts";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import type { Dataset } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { restoreNodes } from "./restore_nodes.ts";
import type { Group } from "./restore_groups.ts";
import { ownerText } from "./restore_sources.ts";
import { fileWarnings, serviceLines } from "./stack_restore_changes.ts";
import { dataWarnings, whyBarred } from "./stack_restore_warnings.ts";
import type { VolumePlace } from "@/src/model/data/volume.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import type { StackDataPlan, StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { dataParts } from "../../records/model/project_parts.ts";
import { type FoundFiles, placeProjectParts } from "./project_parts.ts";
import type { JobPart } from "../../records/model/data_job.ts";

export interface StackRestorePlan extends StackDataPlan {
  readonly Parts: readonly JobPart[];
}

/**
 * @param now the cluster as it is
 * @param after the cluster with the backup's services, whose constraints decide about the nodes
 */
export function planStackRestore(
  now: View,
  after: View,
  record: StackRecord,
  found: FoundFiles,
): StackRestorePlan {
  const data = placeData(now, after, { ...record, Parts: dataParts(record.Parts) });
  const files = placeProjectParts(now, record, data.Parts, found);
  const Parts = [...data.Parts, ...files.Parts];
  const isEmpty = Parts.length + data.Problems.length === 0;
  return {
    Parts,
    Problems: isEmpty ? [nothingToRestore(files.Warnings)] : data.Problems,
    Lines: [...data.Lines, ...files.Lines, ...serviceLines(now, record)],
    Warnings: [
      ...data.Warnings,
      ...files.Warnings,
      ...dataWarnings(now, after, record, Parts),
      ...fileWarnings(now, record.State),
      ...warnIfDown(record),
    ],
  };
}

const nothingToRestore = ([reason]: readonly string[]): string =>
  reason === undefined
    ? "no ready node can take any of the data"
    : withCause("nothing to restore", reason);

function warnIfDown({ Stack, State }: StackRecord): string[] {
  if (State.Services.length > 0) return [];
  return [`${Stack} was down at this backup, so it stays down until you deploy it`];
}

/** Chooses a node for each group. A global service's data is skipped if its node is missing. */
function placeData(now: View, after: View, record: StackRecord): StackRestorePlan {
  const groups = groupsOf(after, record);
  const choices = restoreNodes(after, groups);
  const Parts: StackPart[] = [];
  const Lines: string[] = [];
  const Warnings: string[] = [];
  const Problems: string[] = [];
  for (const group of groups) {
    // The choice is a node's id, or an error if no node fits.
    const choice = choices.get(group)!;
    const titles = group.map(({ dataset }) => dataTitle(dataset.name)).join(", ");
    const first = group[0]!.dataset;
    if (typeof choice === "string") {
      const NodeID = choice;
      const reason = reasonForNode(now, group, NodeID);
      Lines.push(`${titles}: restored on ${nameOfNode(now, NodeID)}${reason}`);
      for (const { dataset, snapshot } of group) {
        Parts.push({ Name: dataset.name, NodeID, Slots: dataset.slots, Snapshot: snapshot.ID });
      }
    } else if (first.isGlobal) {
      Warnings.push(`${titles} of ${first.host} stays in the backup: no such node is ready`);
    } else {
      const owner = ownerText(first);
      Problems.push(
        `${titles} of ${owner} needs a ready, active node with restic that meets the service's constraints and has no other replica's data: add one`,
      );
    }
  }
  return { Parts, Lines, Warnings, Problems };
}

/** The clause that explains why the data goes to an unexpected node. Empty if it does not. */
function reasonForNode(view: View, group: Group, nodeId: string): string {
  const places = group.flatMap(({ dataset }) => dataset.place ?? []);
  const lost = places.find(({ NodeID }) => !isReady(view, NodeID));
  if (lost) return `, because ${nameOfPlace(view, lost)} is lost`;
  // `FromCopy` marks a standby copy that has replaced the data of a lost node.
  const hasFailedOver = places.some(({ FromCopy }) => FromCopy?.To === nameOfNode(view, nodeId));
  return hasFailedOver ? ", where its copy has taken over" : "";
}

type SavedPart = StackRecord["Parts"][number];

/**
 * Sorts the record's parts into groups. Each node has written one snapshot of all its parts. Parts
 * of one snapshot are in one group if they share a slot, directly or through other parts.
 */
function groupsOf(view: View, record: StackRecord): Group[] {
  const partsBySnapshot = Map.groupBy(record.Parts, ({ Snapshot }) => Snapshot);
  const linkedParts = [...partsBySnapshot.values()]
    .flatMap((parts) => linkedBySlots(parts.map((part) => ({ ...part, slots: part.Slots }))));
  const takenPlaces = new Set<string>();
  return linkedParts.map((parts) =>
    parts.map((part) => ({
      dataset: claimDataset(view, part, takenPlaces),
      // The group has the shape of a volume's restore, but the choice of nodes needs no time.
      snapshot: { ID: part.Snapshot, Volume: part.Name, Node: part.Node, Time: "" },
    }))
  );
}

/**
 * The present dataset that a part replaces. Adds its place to `takenPlaces`. The part must go to
 * another node (`isSplit`) if an earlier replica has taken the place, or if the backup's
 * constraints forbid its node.
 */
function claimDataset(view: View, part: SavedPart, takenPlaces: Set<string>): Dataset {
  const slots = part.Slots.filter(isReplica);
  // A part that no replica uses is a global service's, and belongs to its node.
  const isGlobal = slots.length === 0;
  const dataset = { name: part.Name, slots, host: part.Node, isGlobal, isSplit: false };
  const place = isGlobal ? placeOnNodeNamed(view, part.Node) : placeOfSlots(view, part.Name, slots);
  if (!place) return dataset;
  const key = `${part.Name} ${place.NodeID}`;
  const mustLeave = takenPlaces.has(key) || whyBarred(view, slots, place.NodeID) !== undefined;
  takenPlaces.add(key);
  return mustLeave ? { ...dataset, isSplit: true } : { ...dataset, place };
}

/** A place on the ready node with this name. A global service's data can only return there. */
function placeOnNodeNamed(view: View, host: string): VolumePlace | undefined {
  const node = [...view.nodesNamed(host)].find(({ ID }) => isReady(view, ID));
  return node && { NodeID: node.ID };
}

/** Where the slots have this data now. Data on a network file system ties them to no node. */
function placeOfSlots(view: View, name: string, slots: readonly string[]): VolumePlace | undefined {
  return slots.map((slot) => placeOfSlot(view.get("volume", name), slot))
    .find((place) => place && !place.Shared);
}
