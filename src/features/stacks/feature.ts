/** Declares the feature `stacks` to the kernel. */
import { serveCalls } from "@/src/roles/exchange/node_calls.ts";
import type { Feature } from "@/src/features/feature.ts";
import { protectFileSpec } from "./protection/core/docker_files.ts";
import { carryOverRemoved, updateCarryovers } from "./protection/core/carryovers.ts";
import { Carryover } from "./protection/model/carryover.ts";
import { abandonedVersionAt } from "./versions/core/abandoned_version.ts";
import { noteEdit } from "./versions/core/edits.ts";
import { endJudging } from "./deploy/core/deployment_step.ts";
import { methods } from "./methods.core.ts";
import { historyEntriesOfDeployment, removalNews } from "./deploy/core/events.ts";
import { stackOf } from "./records/core/stack_services.ts";
import { failedDeployments } from "./verdict/core/failed_deployments.ts";
import { stackRestorer } from "./deploy/core/restore_stack.ts";
import { operationReconciler, stackReconcilers } from "./loops.leader.ts";
import { absentServices } from "./plan/core/taken_names.ts";
import {
  endsJudging,
  isOnlyWatched,
  listedData,
  projectsOn,
  stackNames,
  switchesStandby,
  versionInUse,
} from "./versions/model/stack_lookups.ts";
import { currentImages, keptParts, recentImages } from "./versions/model/rollback_parts.ts";
import { Deployment, Edit, Stack, Version } from "./records/model/stack.ts";
import { STACK_CALLS } from "./stack_calls.model.ts";
import { equipmentText } from "./placement/placement_calls.model.ts";
import { stackRoutes } from "./stacks.routes.ts";
import { PACKED_LABEL } from "@/src/model/project_files/packed_files.ts";
import { forgetHistory } from "./versions/core/history_config.ts";
import type { Host } from "@/src/features/node_part.ts";
import { findProjects } from "./takeover/compose_projects.adapters.ts";
import { findImage, volumePaths } from "./images/find_image.adapters.ts";
import { deploymentMigration, deploymentRules } from "./deploy/core/job_rules.ts";
import { stacksThatMayMove, storeStuckMove } from "./placement/core/stuck_move.ts";
import { ownMoveReconciler } from "./placement/own_moves.leader.ts";
import { homeNews } from "./placement/core/home_news.ts";
import { forgetAbsences, maybeMoveHome } from "./placement/core/home.ts";
import { requireReadableOriginals } from "./project_files/core/project_folder.ts";
import { Operation } from "./operations/operation.model.ts";
import { serviceChanges } from "./operations/core/audit_words.ts";
import { operationRoutes } from "./operations/operation.routes.ts";
import { detachedMounts } from "./project_files/adapters/detached_mounts.ts";
import { staleFileProblems } from "./project_files/core/stale_files.ts";
import { isEdited, readContent } from "./project_files/adapters/read_content.ts";
import { unstoredEditProblems } from "./project_files/core/stored_edits.ts";
import { storeEdits, storeEditsOf } from "./project_files/store_edits.leader.ts";
import { watchFiles } from "./project_files/stale_files.leader.ts";
import { wayBack } from "./versions/core/rollback_target.ts";
import { judgeApps } from "./status/core/verdicts.ts";
import { riskProblems } from "./status/core/problems.ts";
import { projectStateRoutes } from "./overview/project_state.routes.ts";
import { statusRoutes } from "./status/status.routes.ts";
import { checkSeal } from "@/src/core/stack/seal/check_seal.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { standbyProblems } from "./standby/core/standby_problems.ts";
import { StandbyNodes } from "./standby/prepare_nodes.leader.ts";
import { standbyRoutes } from "./standby/standby.routes.ts";
import { readLocalNetwork, removeLocalNetwork } from "./networks/local_networks.adapters.ts";
import { finishSharing } from "./networks/finish_sharing.leader.ts";
import { shareRoutes } from "./networks/share.routes.ts";
import { sight } from "./sight.core.ts";
import { stepStackTimes } from "./deploy/core/clock_step.ts";
import { keepLooseVolumes } from "./data/keep_volumes.leader.ts";
import { ownersMigration } from "./data/core/owners_migration.ts";
import { awaitsMigration, editorMigration, versionsMigration } from "./versions/core/migration.ts";
import { chosenMigrations, chosenReach } from "./placement/core/chosen_nodes.ts";
import { FleetError } from "@/src/base/errors.ts";
import { fileCheck } from "./project_files/calls/check_files_travel.ts";
import { operationMigration, operationRules } from "./operations/core/job_rules.ts";

/**
 * Whether a stored version still needs a secret or config. A rollback restores configs, and the
 * secrets that hold packed copies of the project's files. It restores no other secret, because that
 * could bring back an old password.
 */
const isKeptForRollback: NonNullable<Feature["keeps"]> = (view, kind, object) => {
  const isRestorable = kind === "config" || PACKED_LABEL in (object.Spec.Labels ?? {});
  if (!isRestorable) return false;
  const stack = stackOf(object);
  return awaitsMigration(view, stack) ||
    [...keptParts(view)].some(({ Stack, Files }) =>
      Stack === stack && Files.some(({ ID }) => ID === object.ID)
    );
};

export const stacks: Feature<Pick<Host, "engine" | "tasks">> = {
  name: "stacks",
  tables: {
    stack: Stack,
    version: Version,
    deployment: Deployment,
    edit: Edit,
    operation: Operation,
    carryover: Carryover,
  },
  migrations: [
    versionsMigration,
    editorMigration,
    ownersMigration,
    ...chosenMigrations,
    deploymentMigration,
    operationMigration,
  ],
  methods,
  sight,
  jobKinds: [deploymentRules, operationRules],
  // The audit log names the object of a `stack.*` method by the argument `name`.
  audited: { stack: "name" },
  changesOf: { service: serviceChanges },
  // Records a person's direct change of a deployed service.
  afterEdit: noteEdit,
  // These two run when a service's spec is about to be stored or removed. They keep its guards and
  // proxy variables for the next deployment. No spec of a clone is stored without its seal.
  settle(context, spec, id) {
    checkSeal(context.tx, spec, id);
    return updateCarryovers(context, spec, id);
  },
  beforeRemoval: carryOverRemoved,
  protectFileSpec,
  // A cluster that is restored from a backup gives up the deployments that await their verdict.
  afterRestore: endJudging,
  afterClockStep: stepStackTimes,
  // After the loss of all machines, the project's files come from a backup, and containers may be
  // unable to read them. Services then keep the cluster's copies of such files.
  afterLoss(tx) {
    requireReadableOriginals(tx);
    forgetAbsences(tx);
  },
  // These three let other features restore a stack, list the stacks that have no services too, and
  // list the services that a stack's next deployment brings back.
  stackRestorer,
  stackNames,
  absentServices,
  // What lists and moves of data must know of the stacks that own it.
  stackLookups: {
    mountsOf: (view, name) => view.get("stack", name)?.Data,
    allMounts: listedData,
    hasVersion: (view, name) => versionInUse(view, name) !== undefined,
    projectsOn,
    fileCheck,
    isOnlyWatched,
    endsJudging,
  },
  // The node on which the tasks of a Compose project run together, and the project's home.
  maybeMoveHome,
  projectHome: (view, name) => view.get("stack", name)?.Home,
  // The node on which a person has put a stack. Its ports answer at that node's public address.
  chosenNode: (view, name) => view.get("stack", name)?.Chosen,
  // A standby gives an app's data copies, which changes what the nodes are promised about that data.
  // It is switched rarely, so all nodes are checked.
  reach: (view, change) =>
    switchesStandby(change)
      ? Array.from(view.all("node"), ({ ID }) => ID)
      : chosenReach(view, change),
  cloneMark: (view, name) => view.get("stack", name)?.Clone,
  // These three serve the moves that the leader starts for drains and returns.
  stuckMove: (view, name) => view.get("stack", name)?.StuckMove,
  storeStuckMove,
  stacksThatMayMove,
  appStandby: (view, name) => view.get("stack", name)?.Standby,
  refreshStandbyPart: storeEditsOf,
  abandonedVersionAt,
  // The images that clean-ups and backups must keep for the stored versions.
  versionImages: { kept: keptParts, recent: recentImages, current: currentImages },
  // `docker stack rm` removes a config that stands for the stack's history, which then goes too.
  afterConfigRemoval: forgetHistory,
  keeps: isKeptForRollback,
  // Reports the project's files that have changed while running tasks still see the old content,
  // the standbys that are not ready, and the apps that would not survive their machine.
  problems: (view, nowMs) => [
    ...staleFileProblems(view),
    ...unstoredEditProblems(view),
    ...standbyProblems(view, nowMs),
    ...riskProblems(view, nowMs),
  ],
  // Failed deployments are listed only if no other problem says the same.
  lastProblems: failedDeployments,
  judgeApps,
  wayBack,
  // What the cluster's history records when a row of these tables changes.
  news: { deployment: historyEntriesOfDeployment, job: removalNews, stack: homeNews },
  reconcilers: (
    random,
  ) => [...stackReconcilers(), operationReconciler(random), ownMoveReconciler(random)],
  routes: [
    ...stackRoutes,
    ...projectStateRoutes,
    ...operationRoutes,
    ...shareRoutes,
    ...standbyRoutes,
    ...statusRoutes,
  ],
  // The parts of the node that `nodeCalls` gets.
  open: ({ engine, tasks }) => ({ engine, tasks }),
  nodeCalls: ({ engine, tasks }) =>
    serveCalls(STACK_CALLS, {
      "compose-projects": (_, { signal }) => findProjects(engine, signal),
      "detached-mounts": ({ stack }, { signal }) => {
        const stackTasks = (tasks()?.worker.tasks() ?? [])
          .filter(({ task }) => !stack || task.ServiceAnnotations?.Labels?.[STACK_LABEL] === stack);
        return detachedMounts(engine, stackTasks, signal);
      },
      "project-content": readContent,
      "project-edited": ({ path, digest, hollow }) => isEdited(path, digest, hollow),
      "find-image": (args, { signal }) => findImage(engine, args, signal),
      "update-image": async ({ image, auth }, { signal }) => {
        const name = await tasks()?.fetchImage(image, auth || undefined, signal);
        if (name === undefined) throw new FleetError("unavailable", "the node runs no tasks yet");
        return await volumePaths(engine, name, signal);
      },
      "equipment": async (_, { signal }) => equipmentText(await tasks()?.describe(signal)),
      "local-network": ({ name }, { signal }) => readLocalNetwork(engine, name, signal),
      "remove-local-network": (args, { signal }) => removeLocalNetwork(engine, args, signal),
    }),
  // Starts each time that this node becomes the leader.
  lead(leader) {
    leader.group.go("files of projects", (signal) => watchFiles(leader, signal));
    leader.group.go("edits of projects", (signal) => storeEdits(leader, signal));
    leader.group.go("loose volumes", (signal) => keepLooseVolumes(leader, signal));
    leader.group.go("shared networks", (signal) => finishSharing(leader, signal));
    new StandbyNodes(leader).start(leader.group.signal);
  },
  // The dashboard's pages reload when these tables change.
  liveTables: ["deployment", "edit"],
};
