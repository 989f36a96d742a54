/** Declares the feature `backups` to the kernel. It builds on the feature `volumes`. */
import { volumes } from "@/src/features/volumes/feature.ts";
import { methods } from "./core/methods.ts";
import { sight } from "./core/sight.ts";
import { doubtVolumes } from "./recovery/core/doubt_volumes.ts";
import { StackBackups } from "./records/model/stack_backup.ts";
import type { Feature } from "@/src/features/feature.ts";
import { serveState } from "./recovery/state_backups.wiring.ts";
import { gapProblems } from "./save/core/gap_problems.ts";
import { repositoryProblems } from "./repository/core/repository_problems.ts";
import { backupEvent, historyEntriesOfJobs } from "./core/events.ts";
import { volumeBackupRoutes } from "./backup.routes.ts";
import { recoveryRoutes } from "./recovery/recovery.routes.ts";
import { checkoutRoute } from "./restore/checkout_route.routes.ts";
import { fileRoutes } from "./files/file.routes.ts";
import { restoreRoutes } from "./restore/restore.routes.ts";
import { stackDataRoutes } from "./stack.routes.ts";
import { stackEvent } from "./schedules/core/stack_backup_status.ts";
import { stackFigures, stackProblems } from "./schedules/core/stack_backup_problems.ts";
import { recordSeal } from "./repository/adapters/record_seal.ts";
import { checkOwnData } from "./restore/core/restore_rights.ts";
import { dataJobRules } from "./jobs/core/job_rules.ts";
import { Checks } from "./records/model/repository_check.ts";
import { checkProblems } from "./checks/core/check_problems.ts";
import { dropCheck } from "./checks/core/check_records.ts";
import { checkRoutes } from "./checks/check.routes.ts";
import { composeReaderOf } from "@/src/wiring/file_reader.ts";
import { backupSupport, OwnBackups } from "./own_backups.wiring.ts";
import { lookups } from "./core/lookups.ts";
import { volumeFigures, volumeProblems } from "./schedules/core/volume_backup_problems.ts";
import { noteUnsavedData } from "./schedules/core/covered_data.ts";
import { leadBackups } from "./leader/leader_backups.ts";
import { FormerState } from "./records/model/former_state.ts";
import { isFileOfFormerState } from "./restore/core/former_states.ts";
import { dropUnconvertedJobs, migrations } from "./core/migrations.ts";
import { withPresentFolders } from "./restore/core/moved_record.ts";
import { dropJobRecords } from "./jobs/core/job_ends.ts";
import { refuseDuringRestore } from "./restore/core/restore_progress.ts";

export const backups: Feature<OwnBackups> = {
  name: "backups",
  tables: { backup: StackBackups, check: Checks, former: FormerState },
  // The dashboard's pages reload when these tables change.
  liveTables: ["check"],
  migrations,
  methods,
  sight,
  problems: (view, nowMs) => [
    ...volumeProblems(view, nowMs),
    ...stackProblems(view, nowMs),
    ...repositoryProblems(view),
    ...checkProblems(view, nowMs),
    ...gapProblems(view),
  ],
  figures: [...volumeFigures, ...stackFigures],
  jobKinds: [dataJobRules],
  backupLookups: lookups,
  // Refuses a deployer who wants to replace data that is not their stack's own.
  checkOwnData,
  withPresentFolders,
  routes: [
    ...volumeBackupRoutes,
    ...checkRoutes,
    ...restoreRoutes,
    checkoutRoute,
    ...recoveryRoutes,
    ...stackDataRoutes,
    ...fileRoutes,
  ],
  keeps: isFileOfFormerState,
  beforeRemoval: noteUnsavedData,
  settle: refuseDuringRestore,
  // A cluster that has come from a backup cannot trust its records of jobs and saved data.
  afterRestore(tx) {
    dropUnconvertedJobs(tx);
    dropJobRecords(tx);
    dropCheck(tx);
    doubtVolumes(tx);
  },
  events: { volume: backupEvent, backup: stackEvent },
  news: { volume: historyEntriesOfJobs, backup: historyEntriesOfJobs },
  open: (host, ownOf) => new OwnBackups(host, ownOf(volumes)),
  ports: () => ({ backupSupport, routeParts: { recordSeal } }),
  nodeCalls: (own) => own.calls(),
  // A node fetches the cluster's encrypted state from the leader, to save it in the repository.
  managerCalls: (table, _, own) => serveState(table, () => own.state),
  lead(leader, own) {
    const { readProject } = composeReaderOf("backups");
    leadBackups(leader, { seal: recordSeal, readProject }, own.state);
  },
};
