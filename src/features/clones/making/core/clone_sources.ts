/** What a clone can begin with: an app as it is now, one of its backups, or its old data. */
import { FleetError } from "@/src/base/errors.ts";
import { isLeft, placeOn } from "@/src/core/data/location/places.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { stackOfUse } from "@/src/core/data/location/current_data.ts";
import { mayBeReplaced, reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { convertRecord } from "@/src/features/backups/records/core/old_records.ts";
import type {
  StackBackup,
  StackRecord,
  StackState,
} from "@/src/features/backups/records/model/stack_backup.ts";
import { checkSound } from "@/src/features/backups/restore/core/stack_rehearsal.ts";
import { lostImages } from "@/src/features/backups/restore/core/lost_images.ts";
import { stateOf } from "@/src/features/backups/save/core/stack_state.ts";
import { partsOf } from "@/src/features/volumes/inventory/core/cover.ts";
import { checkStackExists } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { checkPresent, workingNode } from "@/src/features/volumes/jobs/core/job_checks.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { KEPT_ID, type KeptTree } from "@/src/features/volumes/kept/kept_tree.model.ts";
import { dataTitle, isInside } from "@/src/model/data/task_data.ts";
import { busyWith } from "@/src/model/job.ts";
import { timeText } from "@/src/model/meta.ts";
import type { PastTask } from "@/src/model/tasks/past_task.ts";
import type { View } from "@/src/model/view.ts";
import type { UnplacedPart } from "../../records/model/clone_draft.ts";

/** A part under the original's names. */
export interface SourcePart extends UnplacedPart {
  /** The node that has or had the data, if it is still in the cluster. */
  readonly nodeId: string | undefined;
}

export interface CloneSource {
  readonly stack: string;
  readonly state: StackState;
  readonly parts: readonly SourcePart[];
  /** The moment of the data. */
  readonly at: string;
  readonly backup?: string;
  readonly guessedPast?: readonly PastTask[] | undefined;
  readonly warnings: readonly string[];
}

/** @throws FleetError not-found; conflict or unavailable if the data cannot be read now */
export function liveSource(view: View, stack: string, nowMs: number): CloneSource {
  const state = presentState(view, stack);
  const parts = partsOf(view, stack);
  checkReadable(view, parts);
  return { stack, state, parts: partsInPlace(view, parts), at: timeText(nowMs), warnings: [] };
}

/** @throws FleetError conflict while a job may replace the data; unavailable if it is out of reach */
export function checkReadable(view: View, parts: readonly Omit<StackPart, "Slots">[]): void {
  for (const { Name, NodeID } of parts) {
    const volume = view.get("volume", Name);
    if (!volume) throw new FleetError("not-found", `${dataTitle(Name)} was removed`);
    if (mayBeReplaced(volume)) throw busyWith({ ...reservationOf(volume)!, Names: [Name] });
    const needsRestic = false;
    workingNode(view, NodeID, needsRestic);
    checkPresent(view, volume, NodeID);
  }
}

/** @throws FleetError invalid if the record is not this stack's; conflict if an image is lost */
export function sourceOfBackup(
  view: View,
  saved: StackRecord,
  backup: Pick<StackBackup, "ID" | "Time" | "Stack" | "Missing">,
): CloneSource {
  const stack = backup.Stack;
  checkSound({ name: stack, backup, record: saved });
  const { record, guessedPast } = convertRecord(view, saved, backup);
  if (record.State.Services.length === 0) {
    throw new FleetError(
      "conflict",
      `${stack} was down at backup ${backup.ID}: choose another one`,
    );
  }
  const [lostImage] = lostImages(view, record);
  if (lostImage !== undefined) throw new FleetError("conflict", lostImage);
  const parts = record.Parts.map(({ Name, Slots, Snapshot, Node }) => {
    const node = [...view.nodesNamed(Node)].find(({ ID }) => isReady(view, ID));
    return { Name, Slots, Snapshot, nodeId: node?.ID };
  });
  return {
    stack,
    state: record.State,
    parts,
    at: backup.Time,
    backup: backup.ID,
    guessedPast,
    warnings: [],
  };
}

/**
 * The app's present version with the old data `id`, and with the other data that the same failover,
 * move or restore has left on that node.
 * @param trees the kept trees of all nodes
 * @throws FleetError not-found, invalid
 */
export function keptSource(
  view: View,
  stack: string,
  { id, trees }: { readonly id: string; readonly trees: readonly KeptTree[] },
): CloneSource {
  const state = presentState(view, stack);
  const present = partsOf(view, stack);
  const isOfStack = ({ Name }: KeptTree) => present.some((part) => part.Name === Name);
  const chosen = trees.find((tree) => tree.ID === id && isOfStack(tree));
  if (!chosen) {
    throw new FleetError("not-found", `${stack} has no old data ${id}: see fleet volume ls`);
  }
  const { NodeID } = chosen;
  const at = timeOfTree(chosen);
  const source = { stack, state, at, warnings: [] };
  if (chosen.Reason === "left") {
    const left = leftParts(view, stack, NodeID);
    checkReadable(view, left);
    return { ...source, parts: partsInPlace(view, left) };
  }
  const together = trees
    .filter((tree) => isOfStack(tree) && tree.NodeID === NodeID && timeOfTree(tree) === at);
  const partial = together.find(({ IsPartial }) => IsPartial);
  if (partial) {
    throw new FleetError(
      "invalid",
      `${partial.ID} on ${nameOfNode(view, NodeID)} has only some files: choose other data`,
    );
  }
  const parts = together.map(({ Name }) => {
    const { Slots } = present.find((part) => part.Name === Name)!;
    return { Name, Slots, Time: at, nodeId: NodeID };
  });
  return { ...source, parts };
}

const timeOfTree = ({ ID }: KeptTree): string => KEPT_ID.exec(ID)?.[2] ?? "";

/** The data that the stack's slots have used on the node, before they went on elsewhere. */
function leftParts(view: View, stack: string, NodeID: string): StackPart[] {
  return [...view.all("volume")].flatMap((volume) => {
    const place = placeOn(volume, NodeID);
    if (!place || place.GoneAt || !isLeft(volume, NodeID)) return [];
    const uses = (place.Users ?? []).filter((use) => stackOfUse(view, use) === stack);
    return uses.length > 0 ? { Name: volume.ID, NodeID, Slots: uses.map(({ Slot }) => Slot) } : [];
  });
}

/** A folder that really lies inside another part is copied with that part, and so has no `From`. */
function partsInPlace(view: View, parts: readonly StackPart[]): SourcePart[] {
  const isPlainlyInside = ({ Name, NodeID }: StackPart): boolean =>
    parts.some((outer) =>
      outer.NodeID === NodeID && isInside(Name, outer.Name) &&
      liesIn(view, Name, outer.Name, NodeID)
    );
  return parts.map((part) => ({
    Name: part.Name,
    Slots: part.Slots,
    nodeId: part.NodeID,
    ...(!isPlainlyInside(part) && { From: part.NodeID }),
  }));
}

/** @throws FleetError not-found; conflict if the app has no services */
export function presentState(view: View, stack: string): StackState {
  const state = stateOf(view, stack);
  if (state.Services.length > 0) return state;
  checkStackExists(view, stack);
  throw new FleetError(
    "conflict",
    `${stack} has no services now: deploy it first, or clone one of fleet stack backups ${stack} with --backup`,
  );
}
