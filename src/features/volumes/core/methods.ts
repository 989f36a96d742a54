/**
 * Declares the control methods of volumes and their copies. A `name` is that of a volume or stack,
 * or the path of a bind-mounted folder.
 */
import type { CopyLosses } from "@/src/model/data/data_loss.ts";
import { resetVolume } from "../inventory/core/start_without_data.ts";
import type { Handlers } from "@/src/core/control/feature.ts";
import type { DataRecord } from "@/src/model/data/data_records.ts";
import type { Lapse, NodeLease } from "@/src/model/data/lease.ts";
import type {
  AsideData,
  CopyPlan,
  NodeData,
  VolumeCopy,
  VolumeMove,
} from "@/src/model/data/volume.ts";
import { moveStack } from "../moves/core/stack_moves.ts";
import { recordAside } from "../set_aside/records.core.ts";
import {
  beginFailover,
  endFailover,
  noteFailoverProblem,
} from "../standby/core/failover_records.ts";
import { acceptLoss, correctCopies, planCopies, recordCopy } from "../standby/core/copy_records.ts";
import type { CopyStates } from "../jobs/data_calls.model.ts";
import {
  endLoss,
  recordDoubt,
  recordLease,
  releaseWitness,
} from "../standby/core/lease_records.ts";
import { moveVolume } from "../moves/core/volume_moves.ts";
import { endMove, type MoveEnd, progressMove } from "../moves/core/move_ends.ts";
import { recallData } from "../inventory/core/recall_after_restore.ts";
import { recordNodesAsked, reportVolumes } from "../inventory/core/volume_reports.ts";
import { forgetVolume } from "../inventory/core/volume_records.ts";
import { dismissFailover } from "../standby/core/failover_problems.ts";
import type { StackMoveAnswer } from "../moves/stack_move.model.ts";

interface Methods {
  /** Records which volumes and folders a node has. */
  "volume.report": {
    args: {
      nodeId: string;
      /** The volumes that are in use or not empty. Ignored if `exact` is set. */
      volumes: readonly string[];
      /**
       * The details of all the node's volumes, and of the `folders` that it was asked about. Absent
       * if only the names are known, as from a heartbeat.
       */
      exact?: { data: readonly NodeData[]; folders: readonly string[] };
      /** If true, the report only adds to what is known: data that it omits is not missing. */
      keepsOthers?: boolean;
      /**
       * The state when the node was asked: the store's index, and for each name, when a task last
       * started on that data. It shows which records have changed since, and may be newer than the
       * answer.
       */
      asked?: { index: number; usedAt: Readonly<Record<string, string>> };
    };
    result: null;
  };
  /** Records that nodes have reported their data for these tasks, after the store's `index`. */
  "volume.looked": { args: { taskIds: readonly string[]; index: number }; result: null };
  /** Records what a node knows about its data, after a restore of the cluster. */
  "volume.recall": { args: { nodeId: string; records: readonly DataRecord[] }; result: null };
  /** Records the old data of these volumes that nodes have kept after a move or a replacement. */
  "volume.aside": {
    args: { lists: readonly { name: string; aside: readonly AsideData[] }[] };
    result: null;
  };
  /** Changes nothing. It puts the download of a kept tree into the audit log. */
  "volume.download": { args: { name: string }; result: null };
  /** Records that a node no longer has a volume. */
  "volume.forget": { args: { name: string; nodeId: string; isOldData?: boolean }; result: null };
  /**
   * Starts moving a volume's data. `from` is needed only if several nodes hold data for the volume.
   */
  "volume.move": {
    /** With `isForDrain`, the project of the data keeps its home. */
    args: { name: string; from?: string; to?: string; isForDrain?: boolean };
    result: { id: string; to: string };
  };
  /** Records the progress of a move. The result is false if the move was aborted. */
  "volume.progress": {
    args: {
      id: string;
      move: Partial<Pick<VolumeMove, "Phase" | "Bytes" | "Total">>;
    };
    result: boolean;
  };
  /**
   * Ends the move that has the source `id`, and records how it has ended. `others` has the figures of
   * its other sources. The result is false if it had ended already.
   */
  "volume.moved": {
    args: MoveEnd & { others?: readonly MoveEnd[] };
    result: boolean;
  };
  /**
   * Lets tasks that are waiting for a volume's data start without that data. With `nodeId`,
   * it only gives up the data that is missing on this node.
   */
  "volume.reset": { args: { name: string; nodeId?: string }; result: null };
  /** Changes how many standby copies a volume has, and how often they are made. */
  "volume.update": { args: { name: string; plan: Partial<CopyPlan> }; result: null };
  /**
   * Records a completed copy of a volume, or the reason why copying failed. `lost` is the id of a
   * node that no longer has its copy. `others` has the other volumes of the same copy, with their
   * sizes. `failedLastFrom` is the id of the source node if the failed copy was a last one.
   */
  "volume.copied": {
    args: {
      name: string;
      copy?: VolumeCopy;
      /** The sum of the clock's steps when the time of `copy` was read. Default: the present sum. */
      stepsMs?: number;
      problem?: string;
      lacksRoom?: boolean;
      failedLastFrom?: string;
      lost?: string;
      others?: Readonly<Record<string, number>>;
      settled?: Readonly<Record<string, string>>;
      losses?: CopyLosses;
    };
    result: null;
  };
  /** Corrects the records of a node's standby copies by what that node says of them. */
  "volume.copies-checked": { args: { nodeId: string; states: CopyStates }; result: null };
  /** Forgets a loss whose last good copy a person deletes. */
  "volume.loss-accepted": { args: { name: string; nodeId: string; goodAt: string }; result: null };
  /**
   * Switches the tasks that use a volume over to the copies on the node `nodeId`. With `isDue`, the
   * call is refused unless the data is still lost for good. For a node that is down, `lapse` must
   * prove that its tasks have stopped.
   */
  "volume.take-over": {
    args: { name: string; nodeId: string; isDue?: boolean; lapse?: Lapse };
    result: null;
  };
  /**
   * Stores a node's lease, which is its right to write to data that can fail over. Without `lease`,
   * removes it. A node that is cut off from the leader renews it through other nodes, the
   * "witnesses".
   */
  "volume.lease": { args: { nodeId: string; lease?: NodeLease }; result: null };
  /** Records that the node is no longer a witness for the leases of the nodes `holderIds`. */
  "volume.witness-released": {
    args: { nodeId: string; holderIds: readonly string[] };
    result: null;
  };
  /**
   * Records why there is no failover from a node that is down. `agent`: its machine answers, so its
   * tasks may still run. `witnesses`: too few nodes rule out that it has renewed its lease. Without
   * `doubt`, the reason has ended.
   */
  "volume.doubt": { args: { nodeId: string; doubt?: "agent" | "witnesses" }; result: null };
  /** Records that the lost node no longer writes to the data that a copy on `nodeId` replaced. */
  "volume.loss-ended": { args: { name: string; nodeId: string }; result: null };
  /** Ends the notice of the last failover of the app `name`. */
  "failover.dismiss": { args: { name: string }; result: null };
  /** Records that a node has put its copies in place, or why it cannot. */
  "volume.taken-over": {
    args: { names: readonly string[]; nodeId: string; problem?: string };
    result: null;
  };
  /** Records why the failover `id` has not finished. The leader keeps trying. */
  "volume.take-over-stuck": { args: { id: string; problem: string }; result: null };
  /** Starts moving all of a stack's data to the node `to`. */
  "stack.move": { args: { name: string; to: string }; result: StackMoveAnswer };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "volume.report": reportVolumes,
  "volume.looked": recordNodesAsked,
  "volume.recall": recallData,
  "volume.aside": recordAside,
  "volume.download": () => null,
  "volume.forget": forgetVolume,
  "volume.move": moveVolume,
  "volume.progress": progressMove,
  "volume.moved": endMove,
  "volume.reset": resetVolume,
  "volume.update": planCopies,
  "volume.copied": recordCopy,
  "volume.copies-checked": correctCopies,
  "volume.loss-accepted": acceptLoss,
  "volume.take-over": beginFailover,
  "volume.taken-over": endFailover,
  "volume.take-over-stuck": noteFailoverProblem,
  "volume.lease": recordLease,
  "volume.witness-released": releaseWitness,
  "volume.doubt": recordDoubt,
  "volume.loss-ended": endLoss,
  "failover.dismiss": dismissFailover,
  "stack.move": moveStack,
};
