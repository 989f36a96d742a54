/**
 * Declares the feature `updates` to the kernel: the daily check for newer images, and safe updates.
 */
import type { NodeCalls } from "@/src/roles/exchange/node_calls.ts";
import type { Feature } from "@/src/features/feature.ts";
import { registriesOf } from "./newer_images/registries.adapters.ts";
import { forgetJobs, stepJobTimes } from "./safe_update/core/steps.ts";
import { beginUpdate } from "./safe_update/core/begin_job.ts";
import { methods } from "./core/methods.ts";
import { checkUnattended, sharesOfPlan } from "./job/core/covered_data.ts";
import { planIfSafe } from "./safe_update/core/plan.ts";
import { forgetResults, keepsFile, refuseDuringUpdate } from "./safe_update/core/kernel_hooks.ts";
import { newerImages } from "./newer_images/core/outdated_report.ts";
import { notice, problems } from "./newer_images/core/notifications.ts";
import { updateMethods } from "./safe_update/core/update_methods.ts";
import { updateProblems } from "./safe_update/core/update_problems.ts";
import type { Registries } from "./newer_images/leader/check_input.ts";
import { checkTags } from "./newer_images/leader/check_loop.ts";
import { runUpdates } from "./safe_update/leader/updater.ts";
import { Tag } from "./newer_images/model/tag.ts";
import { pastUpdates, StackUpdates } from "./job/model/update.ts";
import { outdatedRoutes } from "./newer_images/outdated.routes.ts";
import { updateRoutes } from "./safe_update/update.routes.ts";
import { updateCalls } from "./node_calls.wiring.ts";
import { historyEntriesOfUpdate } from "./core/events.ts";
import { updateRules } from "./safe_update/core/job_rules.ts";
import { assignClosedApps, nodesOfClosedApps } from "./job/core/closed_networks.ts";
import { jobMigration, pastMigration, rollbackMigration } from "./job/core/migration.ts";
import { sight } from "./core/sight.ts";
import { yieldToFailover } from "./undo/core/failover.ts";
import { imagesToPull } from "./job/model/held_deployment.ts";

export const updates: Feature<{ readonly registries: Registries; readonly calls: NodeCalls }> = {
  name: "updates",
  // `tag` has the results of the checks, and `update` has each stack's checkpoint and settings.
  tables: { tag: Tag, update: StackUpdates },
  migrations: [rollbackMigration, pastMigration, jobMigration],
  methods: { ...methods, ...updateMethods },
  // The audit log names the cluster for `outdated.*`, and the argument `name` for `update.*`.
  audited: { outdated: "cluster", update: "name" },
  // A stack's deployment calls these to become a safe update. `dataToCheckpoint` lists what the
  // update would copy first, and `checkUnattended` refuses an update that needs a person.
  safeUpdates: {
    plan: planIfSafe,
    dataToCheckpoint: sharesOfPlan,
    checkUnattended,
    begin: beginUpdate,
  },
  // What the next deployment must know of earlier updates, to choose its images and to warn.
  pastUpdates,
  // A node may fetch these images before it has a task with them.
  imagesToPull,
  jobKinds: [updateRules],
  sight,
  // These two have the nodes close an app's networks to other containers.
  assign: assignClosedApps,
  reach: nodesOfClosedApps,
  // Runs before any service's new spec is stored.
  settle: refuseDuringUpdate,
  // Protects the secrets and configs that a return to the old version needs from clean-ups.
  keeps: keepsFile,
  afterConfigRemoval: forgetResults,
  beforeFailover: yieldToFailover,
  // Runs when the whole cluster has come from a backup.
  afterRestore: forgetJobs,
  afterClockStep: stepJobTimes,
  problems: (view, nowMs) => [...problems(view, nowMs), ...updateProblems(view, nowMs)],
  // The notification about newer images.
  notice,
  // What an app's history records when a row of this table changes.
  news: { update: historyEntriesOfUpdate },
  routes: [...outdatedRoutes, ...updateRoutes],
  // The dashboard reloads when these tables change, and marks the services with newer images.
  liveTables: ["tag", "update"],
  newerImages,
  open: (host) => ({
    registries: registriesOf(
      host.engine,
      (image, signal) => host.node.registryLogin(image, signal),
    ),
    calls: updateCalls(host),
  }),
  nodeCalls: ({ calls }) => calls,
  lead(leader, { registries }) {
    leader.group.go("newer images", (signal) => checkTags(leader, registries, signal));
    runUpdates(leader, leader.group.signal);
  },
};
