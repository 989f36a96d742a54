/**
 * A stack's backup can be from another version than the saved state. A recovery then restores the
 * stack as a whole, so that its data and its version belong together.
 */
import type { View } from "@/src/model/view.ts";
import type { PlannedRestore, Snapshot } from "../../records/model/snapshot.ts";
import type { StackBackup, StackRecord } from "../../records/model/stack_backup.ts";
import type { PlannedStackRestore, RecoveryPlan } from "../recovery.model.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { StackDataPlan, StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { snapshotsForAll } from "../../restore/core/restore_plan.ts";
import { servicesOf, stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { isFilledBy } from "@/src/core/data/waits/awaited_after_loss.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { dataParts } from "../../records/model/project_parts.ts";
import { causeSuffix } from "@/src/base/errors.ts";

/** A stack whose data comes from a backup of another version than the one that it `runs`. */
export interface Mismatch {
  readonly backup: StackBackup;
  readonly runs: number;
}

/** The rehearsal of a stack's restore: its plan, or why it cannot run. */
export type Rehearsed =
  & Mismatch
  & ({ readonly obstacle: string } | { readonly plan: StackDataPlan });

/** The stacks to which these restores would bring the data of another version. */
export function otherVersions(
  view: View,
  restores: readonly PlannedRestore[],
  snapshots: readonly Snapshot[],
  backups: readonly StackBackup[],
): Mismatch[] {
  const restored = new Set(restores.flatMap(({ Parts }) => Parts.map(({ Snapshot }) => Snapshot)));
  // An older backup of a stack merely supplies the data that its leading backup has left out.
  const usable = snapshotsForAll(view, snapshots).filter(({ Foreign }) => !Foreign);
  const byStack = Map.groupBy(usable, ({ Stack }) => Stack);
  return [...byStack].flatMap(([stack, [leading, ...others]]) => {
    const backup = backups.find(({ ID }) => ID === leading!.Moment);
    if (stack === undefined || backup?.Version === undefined) return [];
    const isRestored = [leading!, ...others]
      .some(({ ID, Moment }) => Moment === backup.ID && restored.has(ID));
    const runs = servicesOf(view, stack).length > 0 ? versionInUse(view, stack)?.Number : undefined;
    return isRestored && runs !== undefined && runs !== backup.Version ? { backup, runs } : [];
  });
}

/** Why a recovery must not restore the whole stack, although it could. */
export function objectionTo(
  view: View,
  { State }: StackRecord,
  parts: readonly StackPart[],
): string | undefined {
  if (State.Services.every(isStopped)) return "it did not run at that backup";
  const present = dataParts(parts).find(({ Name, Slots, NodeID }) =>
    !view.get("volume", Name)?.Awaited
      ?.some((data) => isFilledBy(data, Slots, nameOfNode(view, NodeID)))
  );
  return present && `${dataTitle(present.Name)} needs no restore`;
}

/**
 * Puts the restores of whole stacks into the plan, in the place of those of their volumes. A stack
 * that cannot go back gets only its data, unless that would run an older version on newer data.
 */
export function withWholeStacks(
  view: View,
  plan: RecoveryPlan,
  rehearsals: readonly Rehearsed[],
): RecoveryPlan {
  const possible = rehearsals.filter((stack) => "plan" in stack);
  const refused = rehearsals.filter((stack) => "obstacle" in stack);
  const withNewerData = refused.filter(({ backup, runs }) => runs < backup.Version!);
  const held = [...possible, ...withNewerData].map(({ backup }) => backup.Stack);
  const isHeld = (slot: string) => {
    const service = view.byName("service", serviceOfSlot(slot));
    return service !== undefined && held.includes(stackOf(service));
  };
  return {
    ...plan,
    Stacks: possible.map(({ backup, runs, plan }): PlannedStackRestore => (
      { ...plan, Backup: backup, Runs: runs }
    )),
    Restores: plan.Restores.filter(({ Parts }) => !Parts.some(({ Slots }) => Slots.some(isHeld))),
    Lost: [
      ...plan.Lost,
      ...withNewerData.map((stack) =>
        `${mismatchText(stack)}, so it waits${
          causeSuffix(stack.obstacle)
        }; fleet volume restore brings only the data`
      ),
    ],
    Notes: [
      ...plan.Notes,
      ...refused.filter((stack) => !withNewerData.includes(stack)).map((stack) =>
        `${mismatchText(stack)}, because ${stack.obstacle}`
      ),
    ],
  };
}

const mismatchText = ({ backup, runs }: Mismatch): string =>
  `${backup.Stack} keeps version ${runs}, and its backup ${backup.ID} is of version ${backup.Version}`;
