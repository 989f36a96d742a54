/** What a stack ran before a restore. The restore's set-aside data comes back only with it. */
import { type Infer, int, list, obj, opt, str } from "@/src/model/json.ts";
import { metaFields, timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { StackDataPlan } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { StackState } from "./stack_backup.ts";
import { JobPart } from "./data_job.ts";

const { Version: _version, ...stateFields } = StackState.entries;

export const FormerState = obj({
  ...metaFields,
  Stack: str,
  /** When the restore began. It has set the data aside as `NAME@At`. */
  At: str,
  /** Its secrets and configs have no data here, because the cluster keeps them. */
  State: obj(stateFields),
  /** The version that ran, by its number in the stack's history. */
  StackVersion: opt(int),
  /** The data that the restore has replaced. */
  Parts: list(JobPart),
});
export type FormerState = Infer<typeof FormerState>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    former: FormerState;
  }
}

/** Names a restore of a whole stack by its start. */
export interface RestoreToUndo {
  readonly Stack: string;
  readonly Time: string;
}

export const formerStateOf = (
  view: View,
  { Stack, Time }: RestoreToUndo,
): FormerState | undefined =>
  [...view.all("former")].find((state) =>
    state.Stack === Stack && timeMs(state.At) === timeMs(Time)
  );

export interface UndoAnswer extends StackDataPlan {
  /** The version that comes back. */
  readonly Version?: number;
  /** The job's id; absent after a dry run. */
  readonly ID?: string;
}
