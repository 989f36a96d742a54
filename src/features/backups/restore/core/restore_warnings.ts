/** The warnings that `fleet volume restore` prints before it asks for consent. */
import { shellWord } from "@/src/base/shell_words.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { kinship } from "@/src/model/data/volume_backup.ts";
import { isSetAside, type Snapshot } from "../../records/model/snapshot.ts";
import { savedTogether } from "@/src/core/data/failover/companions.ts";
import { foldersOfOtherApps, innerDataWarnings } from "./inner_data.ts";
import { partialWarnings } from "./partial_restores.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { damagedWarning } from "../../records/model/damage_words.ts";
import { type Dataset, datasetsOf } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { ownerText } from "./restore_sources.ts";
import { isSnapshotOf } from "./snapshot_owners.ts";
import { newerVolumeBackup } from "./snapshot_ranking.ts";
import type { Group } from "./restore_groups.ts";
import { lossWarning, passedOverNotes } from "./last_good.ts";

const SPREAD_DATABASE = "a database that is spread over them may not start";

interface Context {
  /** The node that gets the data. */
  readonly nodeId: string;
  /** All snapshots, with the preferred ones first. */
  readonly ranked: readonly Snapshot[];
  /** Whether the request names no volume, and so restores everything. */
  readonly restoresAll: boolean;
}

export function restoreWarnings(view: View, group: Group, context: Context): string[] {
  const { nodeId, ranked, restoresAll } = context;
  const parts = group.map(({ dataset }) => ({
    Name: dataset.name,
    NodeID: nodeId,
    Slots: dataset.slots,
  }));
  return [
    ...(restoresAll ? group.flatMap(({ snapshot }) => passedOverNotes(snapshot, ranked)) : []),
    ...warnOfLosses(group),
    ...warnOfOmittedData(view, group),
    ...warnOfDifferentMoments(group),
    ...warnOfUnknownOwner(view, group),
    ...warnOfSharedSnapshot(group),
    ...warnOfOtherOwner(view, group),
    ...innerDataWarnings(foldersOfOtherApps(view, parts)),
    ...warnOfUnusedData(view, group, nodeId),
    ...(restoresAll ? warnOfNewerSnapshots(group, ranked) : []),
    ...warnOfDamage(group),
    ...partialWarnings(group, ranked),
  ];
}

const namesOf = (group: Group): string[] => group.map(({ dataset }) => dataset.name);

/** The data was emptied or replaced before the snapshot, and an older snapshot still has it. */
function warnOfLosses(group: Group): string[] {
  return group.flatMap(({ snapshot }) => snapshot.Lost ?? []).map(lossWarning);
}

/** The tasks use further data, which keeps its present state. */
function warnOfOmittedData(view: View, group: Group): string[] {
  const names = namesOf(group);
  const omitted = group
    .flatMap(({ dataset: { name, place } }) => place ? savedTogether(view, name, place.NodeID) : [])
    .filter((name) => !names.includes(name));
  if (omitted.length === 0) return [];
  const restored = names.join(", ");
  const others = [...new Set(omitted)].sort().map(dataTitle).join(", ");
  return [
    `the tasks of ${restored} also use ${others}, which this restore leaves out; ${SPREAD_DATABASE}`,
  ];
}

function warnOfDifferentMoments(group: Group): string[] {
  const ids = new Set(group.map(({ snapshot }) => snapshot.ID));
  if (ids.size <= 1) return [];
  return [`${namesOf(group).join(", ")} were backed up at different moments; ${SPREAD_DATABASE}`];
}

/** Set-aside data names no replica, and several replicas have data under its name. */
function warnOfUnknownOwner(view: View, group: Group): string[] {
  const { dataset, snapshot } = group[0]!;
  if (!isSetAside(snapshot) || dataset.slots.length === 0) return [];
  if (datasetsOf(view, dataset.name).length <= 1) return [];
  return [`set-aside data does not say whose it was; it goes to ${ownerText(dataset)}`];
}

/** Several replicas use one dataset, and the snapshot does not say whose data it has. */
function warnOfSharedSnapshot(group: Group): string[] {
  const hasSeveralReplicas = ({ slots }: Dataset): boolean =>
    slots.some((slot) => kinship([slot], slots.slice(0, 1)) === "sibling");
  const shared = group.find(({ dataset, snapshot }) =>
    !isSetAside(snapshot) && !snapshot.Slots && hasSeveralReplicas(dataset)
  )?.dataset;
  if (!shared) return [];
  return [`${ownerText(shared)} share ${dataTitle(shared.name)}, and get one snapshot`];
}

/** A replica or a node gets the snapshot of another one. */
function warnOfOtherOwner(view: View, group: Group): string[] {
  const mismatch = group.find(({ dataset, snapshot }) => {
    if (isSetAside(snapshot) || snapshot.Node === undefined) return false;
    const isAlone = !dataset.isGlobal && datasetsOf(view, dataset.name).length < 2;
    return !isSnapshotOf(snapshot, dataset, { isAlone });
  });
  if (!mismatch) return [];
  const { dataset, snapshot } = mismatch;
  const formerOwner = ownerText({ slots: snapshot.Slots ?? [], host: snapshot.Node ?? "" });
  return [
    `${ownerText(dataset)} gets snapshot ${snapshot.ID}, which has the data of ${formerOwner}`,
  ];
}

/** The data is restored for no replica, while the replicas keep their data elsewhere. */
function warnOfUnusedData(view: View, group: Group, nodeId: string): string[] {
  const isUnused = group.some(({ dataset }) =>
    dataset.slots.length === 0 && !dataset.isGlobal && datasetsOf(view, dataset.name).length > 0
  );
  if (!isUnused) return [];
  return [`no task uses the restored data on ${nameOfNode(view, nodeId)}: they have their own`];
}

/** A volume comes from its stack's backup, although it has a newer backup of its own. */
function warnOfNewerSnapshots(group: Group, ranked: readonly Snapshot[]): string[] {
  return group.flatMap(({ snapshot }) => {
    if (snapshot.Stack === undefined) return [];
    const newer = newerVolumeBackup(snapshot, ranked);
    if (!newer) return [];
    const title = dataTitle(snapshot.Volume);
    const command = `fleet volume restore ${shellWord(snapshot.Volume)}`;
    return `${title} comes from the backup of the stack ${snapshot.Stack}, to fit its other data; ${command} takes the newer snapshot ${newer.ID}`;
  });
}

function warnOfDamage(group: Group): string[] {
  const damaged = group.find(({ snapshot }) => snapshot.Damaged);
  return damaged ? [damagedWarning(damaged.snapshot.ID)] : [];
}
