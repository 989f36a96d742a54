/** Describes a task's loss of data on one node, and the kinds of ways to go on after it. */
import type { Node } from "../../../model/nodes/node.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import type { AsideData, Volume } from "../../../model/data/volume.ts";
import { placeOfSlot, placeOn } from "../location/places.ts";
import { fitOfTasks } from "../../scheduler/fit.ts";
import { dataOf } from "../location/task_data.ts";
import { isLostOn } from "../location/reach.ts";

/** A task, and its data `name` that is lost on the node `nodeId`. */
export interface Loss {
  readonly view: View;
  readonly task: Task;
  readonly name: string;
  readonly nodeId: string;
  /** All of the task's data that is lost there. */
  readonly lost: readonly Volume[];
}

/** One way to go on. `names` are the volumes and folders that it brings back or gives up. */
export type WayOut =
  & { readonly names: readonly string[] }
  & (
    // A standby copy on another node. `isOneMoment` says that all copies show the same moment.
    // `app` is set if copies can replace all lost data of the task's stack at once.
    | { readonly kind: "copy"; readonly isOneMoment: boolean; readonly app?: string } & Source
    // The backup that was made at the time `at`.
    | {
      readonly kind: "backup";
      readonly at: string;
      /** Whether some node can both restore the backup and run the task. */
      readonly hasNode: boolean;
      /** The stack's name, if the backup was one of a whole stack. */
      readonly stack: string | undefined;
    }
    // Set-aside data.
    | {
      readonly kind: "aside";
      readonly data: AsideData;
      /** Whether the task may run on the node that has the data. */
      readonly mayRun: boolean;
      /** The version that has written the data, if the app has gone back to an older one. */
      readonly writer: { readonly app: string; readonly version: number } | undefined;
    } & Source
    // Data that the slot used earlier. A move brings it to the node `toId`. Without `toId` it
    // cannot move, and a reset lets the task start on the older data's own node.
    | { readonly kind: "older"; readonly toId?: string } & Source
    // A reset gives up the lost data. The task then starts empty, unless `olderOn` lists nodes on
    // which it would find other data. With `isUnused`, no task is known to have used that data, so
    // it may even be newer.
    | { readonly kind: "reset"; readonly olderOn: readonly string[]; readonly isUnused: boolean }
    // A reset of only the data that has no standby copy, so that the rest can fail over.
    | { readonly kind: "reset-uncopied" }
  );

/** Data on the node `nodeId`, as it was at the time `at`. What was written later is lost. */
interface Source {
  readonly at: string;
  readonly nodeId: string;
}

/** Undefined if there is no way of this kind. */
export type MaybeWay<Kind> = Extract<WayOut, { kind: Kind }> | undefined;

/**
 * The records of all the task's data that is lost on the node. Data on network storage (`Shared`)
 * and data that a person has given up (`Dismissed`) is not lost.
 */
export function lostVolumes(view: View, task: Task, nodeId: string): Volume[] {
  return dataOf(view, task).filter(({ counts }) => counts).flatMap((data) => {
    const volume = view.get("volume", data.name);
    const place = placeOn(volume, nodeId);
    if (!volume || !place || place.Shared || place.Dismissed) return [];
    // A restore may have given the slot this data on another node already.
    const ofSlot = placeOfSlot(volume, slotName(task));
    if (ofSlot && ofSlot !== place) return [];
    return isLostOn(view, data.name, nodeId) ? [volume] : [];
  });
}

export const mayRun = (view: View, task: Task, node: Node): boolean =>
  node.Status.State === "ready" && (node.Spec.Availability ?? "active") === "active" &&
  fitOfTasks(view, [task], node).fits;

/** The names, with `first` at the front and no duplicates. */
export function withFirst(first: string, names: readonly string[]): string[] {
  return [...new Set([first, ...names])];
}

export const newestFirst = (a: { at: string }, b: { at: string }): number =>
  Date.parse(b.at) - Date.parse(a.at);
