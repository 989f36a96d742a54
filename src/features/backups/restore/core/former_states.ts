/** Keeps what a stack ran before its restores, so that each of them can be undone as a whole. */
import { FleetError } from "@/src/base/errors.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { FileKind } from "@/src/model/files/file_versions.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import { storedVersion } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import {
  type FormerState,
  formerStateOf,
  type RestoreToUndo,
} from "../../records/model/former_state.ts";
import { SET_ASIDE_ID } from "../../records/model/snapshot.ts";
import type { StackRecord, StackState } from "../../records/model/stack_backup.ts";
import { savedFiles, stateOf } from "../../save/core/stack_state.ts";
import { jobOfStack, type JobPart, type StackJob } from "../../records/model/data_job.ts";

/** How many of a stack's restores can be undone together with their version. */
const MAX_FORMER_STATES = 10;

/** Records what the stack ran, when its restore begins to replace the data. */
export function keepFormerState(tx: Transaction, job: StackJob): void {
  const { Version, Files, ...rest } = stateOf(tx, job.Stack);
  const State = {
    ...rest,
    Files: Files.map(({ Kind, Name, ID }) => ({ Kind, Name, ID })),
    // The tasks have stopped, so only the job knows which of them had ended by themselves.
    Past: job.Past ?? [],
  };
  keep(tx, job, { Stack: job.Stack, State, StackVersion: Version?.Number });
}

/** A restore that takes the place of a stuck one finds the services removed already. */
export function inheritFormerState(tx: Transaction, stuck: StackJob, job: StackJob): void {
  const former = formerStateOf(tx, { Stack: job.Stack, Time: stuck.StartedAt });
  if (former) keep(tx, job, former);
}

function keep(
  tx: Transaction,
  job: StackJob,
  { Stack, State, StackVersion }: Pick<FormerState, "Stack" | "State"> & {
    readonly StackVersion?: number | undefined;
  },
): void {
  const ID = `${Stack}@${job.StartedAt}`;
  if (tx.get("former", ID)) return;
  // The state to which the job itself returns must stay.
  const surplus = [...tx.all("former")]
    .filter((state) => state.Stack === Stack && state.At !== job.Aside)
    .sort((a, b) => timeMs(b.At) - timeMs(a.At))
    .slice(MAX_FORMER_STATES - 1);
  for (const state of surplus) tx.remove("former", state.ID);
  const Parts = job.Parts.map(({ Snapshot: _snapshot, ...part }) => part);
  const At = job.StartedAt;
  tx.create("former", { ID, Stack, At, State, Parts, ...(StackVersion && { StackVersion }) });
}

/** Whether a former state uses this secret or config. Its data knows only the passwords of then. */
export const isFileOfFormerState = (
  view: View,
  kind: FileKind,
  { ID }: { readonly ID: string },
): boolean =>
  [...view.all("former")].some(({ State }) =>
    State.Files.some((file) => file.Kind === kind && file.ID === ID)
  );

/** @throws FleetError not-found */
export function findFormerState(view: View, restore: RestoreToUndo): FormerState {
  const former = formerStateOf(view, restore);
  if (former) return former;
  throw new FleetError(
    "not-found",
    `no restore of ${restore.Stack} has set data aside at ${restore.Time}: see fleet volume ls`,
  );
}

/** A former state in the form of a backup's record, whose data is the set-aside `parts`. */
export function recordOfFormerState(
  view: View,
  { Stack, State, StackVersion = 0 }: FormerState,
  parts: readonly JobPart[],
): StackRecord {
  const Version = storedVersion(view, Stack, StackVersion);
  return {
    Stack,
    State: { ...State, Files: savedFiles(view, Stack, State.Files), ...(Version && { Version }) },
    Parts: parts.map(({ NodeID, ...part }) => (
      { ...part, Node: nameOfNode(view, NodeID), Snapshot: SET_ASIDE_ID }
    )),
    LeftOut: [],
  };
}

/** Set-aside data, whose id is `name@time`. */
interface SetAside {
  readonly name: string;
  readonly time: string;
}

/**
 * The restore of a whole stack that has set this data aside. Undefined while the stack is down,
 * because a person then chooses the version with the next deployment.
 */
export function restoreThatSetAside(
  view: View,
  { name, time }: SetAside,
): RestoreToUndo | undefined {
  const former = [...view.all("former")].find(({ At, Parts }) =>
    timeMs(At) === timeMs(time) && Parts.some(({ Name }) => Name === name)
  );
  if (!former) return undefined;
  // A stuck restore may have removed the services.
  const isUp = servicesOf(view, former.Stack).length > 0 || jobOfStack(view, former.Stack);
  return isUp ? { Stack: former.Stack, Time: former.At } : undefined;
}

const programsOf = ({ Services }: Pick<StackState, "Services">) =>
  Services.map(({ Name, TaskTemplate }) => [Name, TaskTemplate?.ContainerSpec]);

/** The refusal to put set-aside data back alone, if other programs have written it than run now. */
export function otherVersionRefusal(view: View, data: SetAside): FleetError | undefined {
  const restore = restoreThatSetAside(view, data);
  if (!restore) return undefined;
  const then = programsOf(findFormerState(view, restore).State);
  if (isSameJson(then, programsOf(stateOf(view, restore.Stack)))) return undefined;
  const id = shellWord(`${data.name}@${data.time}`);
  return new FleetError(
    "conflict",
    `another version of ${restore.Stack} has written this data: fleet volume restore ${id} brings back both`,
  );
}
