/**
 * Has all nodes of a backup take their final snapshots at one moment, while nothing writes to the
 * data.
 */
import { callNode } from "@/src/model/calls/call_node.ts";
import { timeText } from "@/src/model/meta.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import { whenUnused } from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { atOneMoment } from "./shared_moment.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import type { NodeBackup, PartsBackup } from "./parts_backup.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { isOfStack, type StackJob } from "../../records/model/data_job.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import type { View } from "@/src/model/view.ts";
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { stackDatasets } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { wantedNames } from "../core/backup_rules.ts";
import { codeOf, stateOf } from "../core/stack_state.ts";
import { withEditsInUse } from "../core/edits_in_use.ts";

export interface FinalSnapshots
  extends Required<Pick<JobResult, "At" | "Bytes" | "Added" | "PauseMs">> {
  /** Each part, with the id of the snapshot that contains it. */
  readonly parts: readonly Required<StackPart>[];
  /** What a stack ran at this moment. Undefined for a backup of single volumes. */
  readonly state: StackState | undefined;
}

export async function takeFinalSnapshots(
  run: JobRun,
  backup: PartsBackup,
  nodes: readonly NodeBackup[],
): Promise<FinalSnapshots> {
  const { job } = backup;
  const state = isOfStack(job) ? presentState(run.store, job.Stack) : undefined;
  const At = timeText(run.clock.now());
  // Several nodes wait for each other under this id. A single node gets none, because it has no
  // other node to wait for.
  const moment = nodes.length > 1 ? `${run.stack}-${At}` : undefined;
  const answers = await atOneMoment(run, moment, nodes, (node, link, onProgress) => {
    const isAloneAndStopped = !moment && node.stopped.length === node.names.length;
    // With `unused`, the node checks that no container uses the data. With `freeze`, it freezes
    // the containers that still run.
    const quiet = isAloneAndStopped ? "unused" : "freeze";
    const request = { ...node.request, quiet, parent: node.parent ?? "", moment } as const;
    const options = { signal: link.signal, onProgress };
    const save = () => callNode(link, node.nodeId, BACKUP_CALLS["backup-save"], request, options);
    return isAloneAndStopped ? whenUnused(link, node, save) : save();
  });
  if (isOfStack(job) && state) checkUnchanged(run.store, job, state);
  const snapshotOf = (part: StackPart): string => {
    const index = nodes.findIndex((node) => node.nodeId === part.NodeID);
    // restic's short id has eight digits.
    return shortResticId(answers[index]!.snapshot);
  };
  return {
    parts: backup.parts.map((part) => ({ ...part, Snapshot: snapshotOf(part) })),
    state,
    At,
    Bytes: answers.reduce((sum, answer) => sum + answer.bytes, 0),
    Added: answers.reduce((sum, answer) => sum + answer.added, 0),
    PauseMs: Math.max(...answers.map((answer) => answer.pauseMs)),
  };
}

const presentState = (view: View, stack: string): StackState =>
  withEditsInUse(view, stack, stateOf(view, stack));

/** @throws FleetError if the stack differs from `state`, or has data that the job does not know */
function checkUnchanged(view: View, job: StackJob, state: StackState): void {
  const stack = job.Stack;
  // `codeOf` covers what the services run, and leaves out their numbers of replicas.
  if (codeOf(stateOf(view, stack)) !== codeOf(state)) {
    throw new FleetError("unavailable", `${stack} was changed while its data was read`);
  }
  const known = [...wantedNames(job), ...job.LeftOut ?? []];
  const added = stackDatasets(view, stack).find((data) => !known.includes(data.name));
  if (!added) return;
  throw new FleetError(
    "conflict",
    `${stack} has got ${dataTitle(added.name)} meanwhile: try again`,
  );
}
