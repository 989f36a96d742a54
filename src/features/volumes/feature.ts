/**
 * Declares the feature `volumes` to the kernel: its tables, control methods, routes, problems,
 * calls to nodes and work on the leader.
 */
import type { Feature } from "@/src/features/feature.ts";
import { Volume } from "@/src/model/data/volume.ts";
import { addAnchors, anchorReach } from "./standby/core/anchors.ts";
import { addData, dataReach } from "./guard/core/data_assignment.ts";
import { doubtNodes } from "./inventory/core/recall_after_restore.ts";
import { historyEntriesOfData } from "./core/events.ts";
import { methods } from "./core/methods.ts";
import { OwnVolumes } from "./wiring/volumes.ts";
import { leadVolumes } from "./leader_volumes.leader.ts";
import { problems } from "./core/problems.ts";
import { copyProblems } from "./guard/core/compose_copy_problems.ts";
import { dataEvent } from "./inventory/core/data_event.ts";
import { performNoted } from "@/src/core/control/audit.ts";
import { nodesData } from "./inventory/handlers/node_data.ts";
import { volumeRoutes } from "./listing/routes/volume_routes.ts";
import { keptRoutes } from "./kept/kept.routes.ts";
import { failoverRoutes } from "./standby/failover.routes.ts";
import { doubtLeases } from "./standby/core/lease_records.ts";
import { ownMoveProblems } from "./moves/core/own_move_problems.ts";
import { nextOwnMoveStep } from "./moves/core/own_moves.ts";
import { leftTimes } from "./inventory/leader/left_times.ts";
import { markStops } from "./standby/leader/mark_stops.ts";
import { checkpoints } from "./checkpoints/checkpoint_records.core.ts";
import { sight } from "./core/sight.ts";
import { stepCopyTimes } from "./standby/core/copy_records.ts";
import { moveMigration, moveRules } from "./moves/core/job_rules.ts";
import { moveRoutes } from "./moves/move.routes.ts";
import { copyRoutes } from "./standby/copy.routes.ts";
import { removalRoutes } from "./inventory/removal.routes.ts";
import { dropJobs } from "./jobs/core/drop_jobs.ts";
import { failoverMigration, failoverRules } from "./standby/core/failover_job.ts";

export const volumes: Feature<OwnVolumes> = {
  name: "volumes",
  problems: (view, nowMs) => [
    ...problems(view, nowMs),
    ...ownMoveProblems(view, nowMs),
    ...copyProblems(view),
  ],
  tables: { volume: Volume },
  methods,
  sight,
  jobKinds: [moveRules, failoverRules],
  migrations: [moveMigration, failoverMigration],
  // Lets the routes of other features ask the nodes about their data.
  nodesData,
  // Loops of the leader. They store since when no replica uses a node's data, and planned stops.
  reconcilers: () => [leftTimes, markStops],
  // Lets the leader move an app off a drained node, and back to its home.
  nextOwnMoveStep,
  // Lets a safe update reserve the volumes of which it keeps a copy for its undo.
  checkpoints,
  // Lets tasks start without data that its node has lost.
  giveUpData: (context, data, asker) => void performNoted(context, "volume.reset", data, asker),
  routes: [
    ...volumeRoutes,
    ...moveRoutes,
    ...copyRoutes,
    ...removalRoutes,
    ...keptRoutes,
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
  // Keeps the ages of standby copies when the cluster's time steps.
  afterClockStep: stepCopyTimes,
  // A cluster that has come from a backup cannot trust its records of jobs, data and leases. The
  // jobs are dropped, and the `doubt…` functions mark the other records as unconfirmed.
  afterRestore(tx) {
    dropJobs(tx);
    doubtNodes(tx);
    doubtLeases(tx);
  },
  events: { volume: dataEvent },
  // The entries in the history of apps.
  news: { volume: historyEntriesOfData },
  // Creates the feature's state on a node. The hooks below get it as `own`.
  open: (host) => new OwnVolumes(host),
  // The functions that the feature offers to the rest of the node's program.
  ports: (own) => ({
    volumeSupport: () => own.support(),
    listVolumes: (signal) => own.names(signal),
    data: own.agentData(),
    // The listener through which nodes ask each other whether they still have a leader.
    witnessDoor: () => own.witnessDoor(),
  }),
  nodeCalls: (own) => own.calls(),
  // The work that runs while this node is the leader.
  lead: leadVolumes,
};
