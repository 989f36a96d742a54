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

export interface FinalSnapshots
  extends Required<Pick<JobResult, "At" | "Bytes" | "Added" | "PauseMs">> {
  /** Each part, with the id of the snapshot that contains it. */
  readonly parts: readonly Required<StackPart>[];
}

export async function takeFinalSnapshots(
  run: JobRun,
  backup: PartsBackup,
  nodes: readonly NodeBackup[],
): Promise<FinalSnapshots> {
  const checkUnchanged = backup.watchForChanges?.();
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
  checkUnchanged?.();
  const snapshotOf = (part: StackPart): string => {
    const index = nodes.findIndex((node) => node.nodeId === part.NodeID);
    // restic's short id has eight digits.
    return shortResticId(answers[index]!.snapshot);
  };
  return {
    parts: backup.parts.map((part) => ({ ...part, Snapshot: snapshotOf(part) })),
    At,
    Bytes: answers.reduce((sum, answer) => sum + answer.bytes, 0),
    Added: answers.reduce((sum, answer) => sum + answer.added, 0),
    PauseMs: Math.max(...answers.map((answer) => answer.pauseMs)),
  };
}
