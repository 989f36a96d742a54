/**
 * Declares the feature `volumes` to the kernel: its tables, control methods, routes, problems,
 * calls to nodes and work on the leader. `DESIGN.md` says which folder has which subject.
 */
import type { Feature } from "@/src/features/feature.ts";
import { Volume } from "@/src/model/data/volume.ts";
import { addAnchors, anchorReach } from "./standby/core/anchors.ts";
import { addData, dataReach } from "./guard/core/data_assignment.ts";
import { doubtNodes } from "./inventory/core/recall_after_restore.ts";
import { historyEntriesOfData } from "./core/events.ts";
import { methods } from "./core/methods.ts";
import { doubtVolumes } from "@/src/features/backups/recovery/core/doubt_volumes.ts";
import { serveState } from "@/src/features/backups/recovery/wiring/state_backups.ts";
import { OwnVolumes } from "./wiring/volumes.ts";
import { leadVolumes } from "./leader/leader_volumes.ts";
import { figures, problems } from "./core/problems.ts";
import { gapProblems } from "@/src/features/backups/save/core/gap_problems.ts";
import { copyProblems } from "./guard/core/compose_copy_problems.ts";
import { repositoryProblems } from "@/src/features/backups/repository/core/repository_problems.ts";
import { backupEvent } from "@/src/features/backups/core/backup_event.ts";
import { dataEvent } from "./inventory/core/data_event.ts";
import { performNoted } from "@/src/core/control/audit.ts";
import { nodesData } from "./inventory/routes/node_data.ts";
import { volumeRoutes } from "./listing/routes/volume_routes.ts";
import { leftoverRoutes } from "./listing/routes/leftover_routes.ts";
import { volumeBackupRoutes } from "@/src/features/backups/routes/backup_routes.ts";
import { recoveryRoutes } from "@/src/features/backups/recovery/routes/recovery_routes.ts";
import { checkoutRoute } from "@/src/features/backups/restore/routes/checkout_route.ts";
import { fileRoutes } from "@/src/features/backups/files/routes/file_routes.ts";
import { failoverRoutes } from "./standby/routes/failover_routes.ts";
import { restoreRoutes } from "@/src/features/backups/restore/routes/restore_routes.ts";
import { stackDataRoutes } from "@/src/features/backups/jobs/routes/stack_routes.ts";
import { dropStackJobs } from "@/src/features/backups/jobs/core/stack_job_ends.ts";
import { refuseDuringRestore } from "@/src/features/backups/jobs/core/stack_job_progress.ts";
import { stackEvent } from "@/src/features/backups/schedules/core/stack_backup_status.ts";
import {
  stackFigures,
  stackProblems,
} from "@/src/features/backups/schedules/core/stack_backup_problems.ts";
import { StackBackups } from "@/src/features/backups/model/stack_backup.ts";
import { recordSeal } from "@/src/features/backups/repository/adapters/record_seal.ts";
import { doubtLeases } from "./standby/core/lease_records.ts";
import { ownMoveProblems } from "./moves/core/own_move_problems.ts";
import { nextOwnMoveStep } from "./moves/core/own_moves.ts";
import { leftTimes } from "./inventory/leader/left_times.ts";
import { markStops } from "./standby/leader/mark_stops.ts";
import { checkpoints } from "./checkpoints/core/checkpoint_records.ts";
import { checkOwnData } from "@/src/features/backups/restore/routes/restore_rights.ts";
import { backupJobs } from "@/src/features/backups/jobs/core/running_jobs.ts";
import { Checks } from "@/src/features/backups/checks/model/repository_check.ts";
import { checkProblems } from "@/src/features/backups/checks/core/check_problems.ts";
import { dropCheck } from "@/src/features/backups/checks/core/check_records.ts";
import { checkRoutes } from "@/src/features/backups/checks/routes/check_routes.ts";
import { composeReaderOf } from "@/src/wiring/file_reader.ts";
import { sight } from "./core/sight.ts";
import { stepCopyTimes } from "./standby/core/copy_records.ts";
import { moveJobs } from "./moves/core/running_moves.ts";
import { moveRoutes } from "./moves/routes/move_routes.ts";
import { copyRoutes } from "./standby/routes/copy_routes.ts";
import { removalRoutes } from "./inventory/routes/removal_routes.ts";

export const volumes: Feature<OwnVolumes> = {
  name: "volumes",
  // The version of this feature's stored and wire formats; see `src/FORMATS.md`.
  level: 7,
  problems: (view, nowMs) => [
    ...problems(view, nowMs),
    ...stackProblems(view, nowMs),
    ...repositoryProblems(view),
    ...checkProblems(view, nowMs),
    ...gapProblems(view),
    ...ownMoveProblems(view, nowMs),
    ...copyProblems(view),
  ],
  // The metrics.
  figures: [...figures, ...stackFigures],
  tables: { volume: Volume, backup: StackBackups, check: Checks },
  // The dashboard's pages reload when these tables change.
  liveTables: ["check"],
  methods,
  sight,
  // Lists the backups, restores, checks and moves that are running.
  jobs: (view) => [...moveJobs(view), ...backupJobs(view)],
  // Lets the routes of other features ask the nodes about their data.
  nodesData,
  // Loops of the leader. They store since when no replica uses a node's data, and planned stops.
  reconcilers: () => [leftTimes, markStops],
  // Lets the leader move an app off a drained node, and back to its home.
  nextOwnMoveStep,
  // Lets a safe update reserve the volumes of which it keeps a copy for its undo.
  checkpoints,
  // Refuses a deployer who wants to replace data that is not their stack's own.
  checkOwnData,
  // Lets tasks start without data that its node has lost.
  giveUpData: (context, data, asker) => void performNoted(context, "volume.reset", data, asker),
  routes: [
    ...volumeRoutes,
    ...moveRoutes,
    ...copyRoutes,
    ...removalRoutes,
    ...leftoverRoutes,
    ...volumeBackupRoutes,
    ...checkRoutes,
    ...restoreRoutes,
    checkoutRoute,
    ...recoveryRoutes,
    ...stackDataRoutes,
    ...fileRoutes,
    ...failoverRoutes,
  ],
  // The audit log names the argument `name` as the object of the methods `volume.*`.
  audited: { volume: "name" },
  // The leader tells each node which data its tasks must find. It also sends "anchors": promises
  // to give that data to no other node, so that the tasks can restart without a manager.
  assign(assignments, view, tasks, nodeId) {
    addAnchors(assignments, view, tasks);
    addData(assignments, view, tasks, nodeId);
  },
  // The nodes for which `assign` must run again after a change.
  reach: (view, change) => [...anchorReach(view, change), ...dataReach(view, change)],
  // Runs before a service's new spec is stored, and can refuse it.
  settle: refuseDuringRestore,
  // Keeps the ages of standby copies when the cluster's time steps.
  afterClockStep: stepCopyTimes,
  // A cluster that has come from a backup cannot trust its records of jobs, data and leases. The
  // jobs are dropped, and the `doubt…` functions mark the other records as unconfirmed.
  afterRestore(tx) {
    dropStackJobs(tx);
    dropCheck(tx);
    doubtVolumes(tx);
    doubtNodes(tx);
    doubtLeases(tx);
  },
  events: { volume: (change) => backupEvent(change) ?? dataEvent(change), backup: stackEvent },
  // The entries in the history of apps.
  news: { volume: historyEntriesOfData, backup: historyEntriesOfData },
  // Creates the feature's state on a node. The hooks below get it as `own`.
  open: (host) => new OwnVolumes(host),
  // The functions that the feature offers to the rest of the node's program.
  ports: (own) => ({
    volumeSupport: () => own.support(),
    listVolumes: (signal) => own.names(signal),
    data: own.agentData(),
    // Encrypts and decrypts the record of a stack's backup, which has the stack's secrets.
    routeParts: { recordSeal },
    // The listener through which nodes ask each other whether they still have a leader.
    witnessDoor: () => own.witnessDoor(),
  }),
  nodeCalls: (own) => own.calls(),
  // A node fetches the cluster's encrypted state from the leader, to save it in the repository.
  managerCalls: (table, _, own) => serveState(table, () => own.state),
  // The work that runs while this node is the leader.
  lead: (leader, own) =>
    leadVolumes(leader, own.state, recordSeal, composeReaderOf("backups").readProject),
};
