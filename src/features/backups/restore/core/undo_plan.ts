/** Plans the undo of a stack's restore: its set-aside data comes back with the former services. */
import { perform } from "@/src/core/control/perform.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { rehearsal } from "@/src/features/volumes/jobs/core/rehearsal.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import type { FormerState, UndoAnswer } from "../../records/model/former_state.ts";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import { recordOfFormerState } from "./former_states.ts";
import { foldersOfOtherApps, innerDataWarnings } from "./inner_data.ts";
import { isLostImage } from "./lost_images.ts";
import { movedPath, movesSince } from "./moved_project.ts";
import { movedRecord } from "./moved_record.ts";
import { type FoundFiles, NOTHING_FOUND, withRealPath } from "./project_parts.ts";
import { rehearseServices } from "./stack_rehearsal.ts";
import { fileWarnings, serviceLines } from "./stack_restore_changes.ts";

/** The volumes and folders that a node can bring back as they were at one time. */
export interface OldNames {
  /** The data that the node has set aside whole. */
  readonly whole: readonly string[];
  /** The data that was empty. */
  readonly empty: readonly string[];
}

/** The old data of each node that has answered. */
export type AsideNames = ReadonlyMap<string, OldNames>;

interface OnNodes {
  readonly aside: AsideNames;
  readonly found?: FoundFiles;
}

/**
 * Also returns the former state as a record with today's paths.
 * @throws FleetError if the cluster would refuse the former services, or the job
 */
export function planUndo(
  view: View,
  former: FormerState,
  { aside, found = NOTHING_FOUND }: OnNodes,
  nowMs: number,
): { args: ControlArgs<"stack.restore">; plan: UndoAnswer; record: StackRecord } {
  const { Stack: name, At, StackVersion } = former;
  const asSaved = recordOfFormerState(view, former, former.Parts);
  const moved = movesSince(view, asSaved);
  const record = movedRecord(view, asSaved, moved);
  const presentName = ({ Name }: StackPart) => movedPath(moved, Name);
  // A folder inside another one has no entry of its own.
  const isAmong = (kind: keyof OldNames, { Name, NodeID }: StackPart) =>
    aside.get(NodeID)?.[kind].some((outer) => liesIn(view, Name, outer, NodeID));
  const hasFiles = (part: StackPart) => isAmong("whole", part);
  const whyStays = (part: StackPart): string | undefined =>
    hasFiles(part) || isAmong("empty", part)
      ? found.staying.get(presentName(part))
      : "it has no whole set-aside data";
  const returning = former.Parts.filter((part) => !whyStays(part));
  const staying = former.Parts.filter(whyStays);
  const parts = returning.map((part) => withRealPath({ ...part, Name: presentName(part) }, found));
  rehearseServices(view, { name, record, person: undefined, nowMs });
  const titleOf = (part: StackPart) =>
    `${dataTitle(presentName(part))} on ${nameOfNode(view, part.NodeID)}`;
  const dataOnly = "after fleet down, this command brings back only the data";
  const Problems = [
    ...former.Parts.filter(({ NodeID }) => !aside.has(NodeID) && view.get("node", NodeID))
      .map((part) =>
        `${titleOf(part)} cannot be reached: try again when that node is ready; ${dataOnly}`
      ),
    ...record.State.Services.map(({ TaskTemplate }) => TaskTemplate?.ContainerSpec?.Image ?? "")
      .filter((image) => isLostImage(view, image))
      .map((image) => `the cluster no longer has ${image}: push it again; ${dataOnly}`),
    ...returning.some(hasFiles)
      ? []
      : [`no node has all the old files of ${name}: see fleet volume ls`],
  ];
  const args = { name, aside: At, parts, moved, unrestored: staying.map(presentName) };
  if (Problems.length === 0) perform(rehearsal(view, nowMs), "stack.restore", args);
  const Lines = [
    ...returning.map((part) =>
      `${titleOf(part)}: ${hasFiles(part) ? "put back" : "emptied, as it was"}`
    ),
    ...serviceLines(view, record),
  ];
  const Warnings = [
    ...staying.map((part) => `${titleOf(part)} stays as it is, because ${whyStays(part)}`),
    ...innerDataWarnings(foldersOfOtherApps(view, parts, name)),
    ...fileWarnings(view, record.State),
  ];
  return {
    args,
    record,
    plan: { Lines, Warnings, Problems, ...(StackVersion && { Version: StackVersion }) },
  };
}
