/** The plan of a running backup, and its division among the nodes. Each node takes one snapshot. */
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import type { MissingPart } from "@/src/model/data/volume_backup.ts";
import { serviceLabels } from "../core/service_labels.ts";
import { lineagesOf } from "../../records/core/backup_results.ts";
import { repositoryAccess } from "../../repository/core/repository_access.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { BackupSubject } from "../../repository/model/backup_calls.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import type { DataJob } from "../../records/model/data_job.ts";
import { rulesOf } from "../core/backup_rules.ts";

/** How many slots a snapshot names for each volume or folder. */
const MAX_NAMED_SLOTS = 20;

export interface PartsBackup {
  readonly job: DataJob;
  /** Those of the job's parts that the next attempt saves. */
  readonly parts: readonly StackPart[];
  /**
   * The parts that cannot be saved. The backup goes on without them, so they are not in `parts`.
   */
  readonly missing: readonly MissingPart[];
  /** The parts whose tasks stop for the backup. The containers of other parts are only frozen. */
  readonly stopped: readonly StackPart[];
  /** Set if an earlier leader has stopped those tasks already. */
  readonly wasStopped: boolean;
}

/** The work of one node in a backup. */
export interface NodeBackup {
  readonly nodeId: string;
  /** The names of the node's parts. */
  readonly names: readonly string[];
  /** The names of those parts whose tasks stop. */
  readonly stopped: readonly string[];
  /** The arguments that all calls to this node have in common. */
  readonly request: BackupSubject;
  /** The id of the live snapshot, which the node has taken while the tasks ran. */
  readonly parent?: string;
}

export function divideAmongNodes(run: JobRun, backup: PartsBackup): NodeBackup[] {
  const partsByNode = Map.groupBy(backup.parts, (part) => part.NodeID);
  return [...partsByNode].map(([nodeId, parts]) => ({
    nodeId,
    names: namesOf(parts),
    request: requestFor(run, backup, nodeId, parts),
    stopped: namesOf(backup.stopped.filter((part) => part.NodeID === nodeId)),
  }));
}

function requestFor(
  { store, stack }: JobRun,
  backup: PartsBackup,
  nodeId: string,
  parts: readonly StackPart[],
): BackupSubject {
  const names = namesOf(parts);
  return {
    isByHand: !backup.job.Scheduled,
    execLabel: rulesOf(store, backup.job).execLabel,
    access: repositoryAccess(store),
    stack,
    name: names[0],
    others: names.slice(1),
    slots: Object.fromEntries(
      parts.map((part) => [part.Name, part.Slots.slice(0, MAX_NAMED_SLOTS)]),
    ),
    node: nameOfNode(store, nodeId),
    services: serviceLabels(store, names, nodeId),
    lineages: lineagesOf(store, names, nodeId),
    ...(backup.missing.length > 0 && { missing: namesOf(backup.missing) }),
  };
}
