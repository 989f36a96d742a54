/**
 * People repeat a restore of everything after a failure, or once a further node has joined. By then
 * the apps whose data is back have written more, so that data stays.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { placeOn, slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { Group } from "./restore_groups.ts";
import type { Source } from "./restore_sources.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";

/** Schedules go on between two attempts. A still later backup is the subject of a new restore. */
const SAME_ATTEMPT_MS = 7 * 24 * 3_600_000;

/** Whether all of the group's data has come back to the node, and is still there. */
export const isRestoredAlready = (view: View, group: Group, nodeId: string): boolean =>
  isReady(view, nodeId) && group.every((source) => isBack(view, source, nodeId));

function isBack(view: View, { dataset, snapshot }: Source, nodeId: string): boolean {
  const volume = view.get("volume", dataset.name);
  const { RestoredAt, Saved, GoneAt, AnewAt } = placeOn(volume, nodeId) ?? {};
  if (!RestoredAt || !Saved || GoneAt || AnewAt) return false;
  const slots = slotsWithDataOn(volume!, nodeId);
  return dataset.slots.every((slot) => slots.includes(slot)) &&
    timeMs(snapshot.Time) < timeMs(RestoredAt) + SAME_ATTEMPT_MS;
}

export function finishedText(view: View, group: Group, nodeId: string): string {
  const names = group.map(({ dataset }) => dataset.name);
  const node = nameOfNode(view, nodeId);
  const command = `fleet volume restore --node ${shellWord(node)} ${shellWord(names[0]!)}`;
  const titles = names.map(dataTitle).join(", ");
  return `${titles} on ${node} is restored already, and stays: ${command} restores it again`;
}
