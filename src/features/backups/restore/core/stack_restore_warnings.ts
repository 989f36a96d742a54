/**
 * The warnings about data in the plan of `fleet stack restore`: data that the restore leaves as it
 * is, and data of others that it changes too.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { whyRuledOut } from "@/src/core/data/location/ruled_out.ts";
import { nextTaskOf } from "@/src/core/data/location/task_data.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { uncoveredText } from "../../save/uncovered.model.ts";
import { backupCover } from "../../schedules/core/covered_data.ts";
import { dataTitle, writtenSources } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import {
  type Dataset,
  datasetsOf,
  shareSlot,
} from "@/src/features/volumes/inventory/core/data_owners.ts";
import { foldersOfOtherApps, innerDataWarnings } from "./inner_data.ts";
import {
  namesOf,
  othersMounting,
  stackDatasets,
} from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { isOnlyOfStack, startsBlank } from "../../records/core/blanks.ts";
import { dataParts } from "../../records/model/project_parts.ts";

/** @param parts the backup's data, with the nodes that will get it */
export function dataWarnings(
  now: View,
  after: View,
  record: StackRecord,
  parts: readonly StackPart[],
): string[] {
  return [
    ...warnOfAbandonedData(after, dataParts(parts)),
    ...record.LeftOut.map((name) => excludedDataWarning(now, record, name)),
    ...warnOfUnsavedData(now, after, record),
    ...warnOfUncoveredData(after, record),
    ...warnOfOtherServices(now, record),
    ...innerDataWarnings(foldersOfOtherApps(now, parts, record.Stack)),
    ...warnOfSeparatedData(after, record.Stack, parts),
  ];
}

/**
 * Why the slots' tasks cannot run on a ready node, such as a constraint of the backup's services.
 * Undefined if they can, or if the node is not ready.
 */
export function whyBarred(
  view: View,
  slots: readonly string[],
  nodeId: string,
): string | undefined {
  if (!isReady(view, nodeId)) return undefined;
  return slots.flatMap((slot) => nextTaskOf(view, slot) ?? [])
    .map((task) => whyRuledOut(view, task, view.get("node", nodeId)!))
    .find(Boolean);
}

/** Present data is not replaced, because its tasks must leave its node. */
function warnOfAbandonedData(view: View, parts: readonly StackPart[]): string[] {
  return parts.flatMap((part) =>
    datasetsOf(view, part.Name).flatMap(({ slots, host, place }) => {
      const { NodeID, GoneAt } = place!;
      const allSlotsLeave = slots.every((slot) => part.Slots.includes(slot));
      if (NodeID === part.NodeID || GoneAt || !allSlotsLeave) return [];
      const reason = whyBarred(view, slots, NodeID);
      if (!reason) return [];
      const title = dataTitle(part.Name);
      return `the present data of ${title} stays unused on ${host}, because in the backup ${reason}`;
    })
  );
}

/** A person has excluded this data from the stack's backups. */
function excludedDataWarning(view: View, record: StackRecord, name: string): string {
  const hasBlank = record.Blanks?.some(({ Name }) => Name === name);
  if (hasBlank && startsBlank(view, record.Stack, name)) {
    return `${dataTitle(name)} was left out of the backup, and starts empty where it is lost`;
  }
  const datasets = datasetsOf(view, name);
  const isLost = datasets.length === 0 ||
    datasets.some(({ place }) => place!.GoneAt || !isReady(view, place!.NodeID));
  const title = dataTitle(name);
  // The restore asks the node again, and may only then learn of a loss.
  if (!isLost && hasBlank && isOnlyOfStack(view, record.Stack, name)) {
    return `${title} was left out of the backup, and stays as it is; if it is gone, it starts empty`;
  }
  if (!isLost) return `${title} was left out of the backup, and stays as it is`;
  const argument = shellWord(name);
  return `${title} was left out of the backup, and is lost too: while its services wait for it, bring it back (fleet volume restore ${argument}) or let them start without it (fleet volume reset ${argument})`;
}

/** The stack has data that the backup lacks, such as that of a later service or replica. */
function warnOfUnsavedData(now: View, after: View, record: StackRecord): string[] {
  const restored = namesOf(record.Parts);
  const liesInRestoredFolder = (name: string, nodeId: string): boolean =>
    restored.some((outer) => outer !== name && liesIn(now, name, outer, nodeId));
  const warnings = [...stackDatasets(now, record.Stack), ...stackDatasets(after, record.Stack)]
    .filter(({ name }) => !record.LeftOut.includes(name))
    .filter(({ name, place }) => !liesInRestoredFolder(name, place.NodeID))
    .filter((dataset) => !isInBackup(dataset, record))
    .map(({ name, host }) =>
      `${dataTitle(name)} on ${host} is not in the backup, and stays as it is`
    );
  return [...new Set(warnings)];
}

function isInBackup({ name, slots, isGlobal, host }: Dataset, record: StackRecord): boolean {
  return record.Parts.some((part) =>
    part.Name === name && (isGlobal ? part.Node === host : shareSlot(part.Slots, slots))
  );
}

/** The backup's services write to data that a stack's backups do not cover. */
function warnOfUncoveredData(after: View, record: StackRecord): string[] {
  const restored = namesOf(record.Parts);
  return backupCover(after, record.Stack, []).uncovered
    .filter(({ Name }) => !restored.includes(Name))
    .map((data) => `${uncoveredText([data])} is not in the backup, and stays as it is`);
}

/** Services outside the stack mount the restored data. */
function warnOfOtherServices(view: View, record: StackRecord): string[] {
  return namesOf(record.Parts).flatMap((name) =>
    othersMounting(view, record.Stack, name).map(({ Spec }) => {
      const writes = writtenSources(Spec.TaskTemplate).includes(name);
      const effect = writes ? "stops, and gets the restored data" : "gets the restored data";
      return `${Spec.Name}, which is not in the stack, uses ${dataTitle(name)} too: it ${effect}`;
    })
  );
}

/** Data that is not restored stays on another node than the restored data of its tasks. */
function warnOfSeparatedData(view: View, stack: string, parts: readonly StackPart[]): string[] {
  return stackDatasets(view, stack).flatMap(({ name, slots, host, place }) => {
    const ofSameTasks = parts.filter(({ Slots }) => shareSlot(Slots, slots));
    const isRestored = ofSameTasks.some(({ Name }) => Name === name);
    const elsewhere = ofSameTasks.find(({ NodeID }) => NodeID !== place.NodeID);
    if (!elsewhere || isRestored || !isReady(view, place.NodeID)) return [];
    const title = dataTitle(name);
    const node = nameOfNode(view, elsewhere.NodeID);
    const command = `fleet volume move ${shellWord(name)} ${shellWord(node)}`;
    return `${title} is on ${host}, and its service will wait for it on ${node}: afterwards, run ${command}`;
  });
}
