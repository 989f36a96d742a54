/**
 * Hands the backups, restores and checks of snapshots to a runner, and orders the backups that are
 * due. It also decides whether a backup may end with "tidying", the removal of old snapshots.
 */
import { factsOf, messageOf, withCause } from "@/src/base/errors.ts";
import { sleep, untilBeat } from "@/src/base/clock.ts";
import { dueBackups, isBackupDue } from "../schedules/core/due_backups.ts";
import { dueStacks } from "../schedules/core/stack_schedules.ts";
import { clusterOf } from "@/src/model/view.ts";
import {
  type JobRun,
  jobRun,
  type StackTools,
  type StepContext,
  stepContext,
  type TidyRequest,
} from "../jobs/job_run.leader.ts";
import { MendedParts } from "../save/leader/mended_parts.ts";
import { noteFailure, type VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import type { CallWatch } from "@/src/model/calls/call_node.ts";
import { REPAIR } from "../records/model/damage_words.ts";
import { currentCheck } from "../records/model/repository_check.ts";
import { removeOldBackups } from "./remove_old_backups.ts";
import { type DataJob, findDataJob } from "../records/model/data_job.ts";
import { jobTitle } from "@/src/model/job.ts";
import { JobRunner } from "@/src/roles/manager/job_runner.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { backupJob } from "../save/leader/backup_steps.ts";
import { checkJob } from "./check_snapshot.ts";
import { restoreJob } from "../restore/leader/restore_steps.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";

const POLL_EVERY_MS = 10_000;
/** How often {@link VolumeBackups.alone} checks whether the running backup has ended. */
const WAIT_POLL_MS = 2_000;

/**
 * Runs the backup, restore and check jobs that are recorded in the store. Also starts scheduled
 * backups when they are due.
 */
export class VolumeBackups {
  readonly #work: VolumeWork;
  readonly #tools: StackTools;
  readonly #runner: JobRunner<DataJob["Kind"], StepContext>;
  /** Aborted when this node stops being the leader. */
  #leading: AbortSignal = AbortSignal.abort();
  /**
   * Set while old snapshots are being removed. Starting a restore or a check aborts the removal,
   * because those jobs need the repository.
   */
  #tidying: AbortController | undefined;
  /** Watches the data that a backup could not save, and starts a backup once it can be saved. */
  readonly #mended = new MendedParts();
  /** Set when a job could not read its backup. See {@link takeSuspicion}. */
  #hasMetDamage = false;

  readonly #saveState: (job?: CallWatch) => Promise<void> | undefined;

  /**
   * @param saveState saves the cluster's store in the repository. Each backup waits for it, because
   * a recovery needs the services that use the data.
   */
  constructor(
    work: VolumeWork,
    tools: StackTools = {},
    saveState: (job?: CallWatch) => Promise<void> | undefined = () => undefined,
  ) {
    this.#saveState = saveState;
    this.#work = work;
    this.#tools = tools;
    const { store, clock, logger, perform } = work.options;
    const cloneKinds = controlFeatures(store).find(({ dataJobKinds }) => dataJobKinds)!
      .dataJobKinds!;
    this.#runner = new JobRunner<DataJob["Kind"], StepContext>({
      store,
      clock,
      logger,
      kinds: { backup: backupJob, restore: restoreJob, check: checkJob, ...cloneKinds },
      contextOf: (job, signal) => this.#contextOf(job, signal),
      async begin({ ID: id }) {
        if (findDataJob(store, id)?.Phase !== "wait") return;
        await perform("job.progress", { id, change: { Phase: "run" } });
      },
      async noteProblem({ ID: id }, Problem) {
        if (findDataJob(store, id)?.Problem === Problem) return;
        await perform("job.progress", { id, change: { Problem } });
      },
      fail: (job, error) => this.#fail(job, error),
    });
  }

  async #fail(job: DataJob, error: unknown): Promise<void> {
    const { perform, logger } = this.#work.options;
    const Problem = messageOf(error);
    const title = jobTitle({ ...job, Names: namesOf(job.Parts) });
    logger.log("warn", "a job failed", { job: title, error: Problem });
    // `isUnread` marks the error of a snapshot that cannot be read.
    const isUnread = factsOf(error)?.isUnread ?? false;
    if (isUnread && job.Kind !== "check") this.#hasMetDamage = true;
    await perform("job.ended", { id: job.ID, result: { Problem }, isUnread });
  }

  #contextOf(job: DataJob, signal: AbortSignal): StepContext {
    this.#tidying?.abort();
    const fields = { ...this.#tools, signal, stack: job.Stack, leading: this.#leading };
    const run = jobRun(this.#work.of(job), fields);
    return stepContext(run, job.ID, (nodeId, request) => this.#tidy(run, nodeId, request));
  }

  /** Runs the queue and the schedules until `signal` says that this manager no longer leads. */
  start(signal: AbortSignal): void {
    this.#leading = signal;
    const { clock } = this.#work.options;
    let cancelTimer = () => {};
    const pollSchedules = () => {
      this.#startDue().catch((error: unknown) =>
        noteFailure(this.#work.options, "a scheduled backup did not begin", error)
      );
      // `untilBeat` aligns this timer with the process's other periodic timers.
      cancelTimer = clock.after(untilBeat(clock, POLL_EVERY_MS), pollSchedules);
    };
    signal.addEventListener("abort", () => cancelTimer(), { once: true });
    this.#runner.start(signal);
    cancelTimer = clock.after(POLL_EVERY_MS, pollSchedules);
  }

  /** Runs work that locks the repository, once no backup runs. New jobs wait for its end. */
  alone(work: () => Promise<unknown>, signal: AbortSignal): Promise<void> {
    return this.#runner.paused(async () => {
      // A restore takes no lock, and may be stuck until this work is done.
      while (this.#runner.count("backup") > 0) {
        await sleep(this.#work.options.clock, WAIT_POLL_MS, signal);
      }
      await work();
    });
  }

  /** Whether a restore has failed at damaged data since the last call. */
  takeSuspicion(): boolean {
    const hasMetDamage = this.#hasMetDamage;
    this.#hasMetDamage = false;
    return hasMetDamage;
  }

  /** Stores a job for each backup that is due. The runner then starts it. */
  async #startDue(): Promise<void> {
    const { store, clock, perform, logger } = this.#work.options;
    // One refusal must not hold up the other backups.
    const noteRefusal = (name: string, error: unknown) =>
      logger.faults?.note("backup-unstarted", `${name}: ${messageOf(error)}`);
    for (const name of dueBackups(store, clock.now())) {
      // The backup of another volume of the same tasks may have included this one meanwhile.
      const volume = store.get("volume", name);
      if (!volume || !isBackupDue(store, volume, clock.now())) continue;
      await perform("volume.start-job", { name, kind: "backup", scheduled: true })
        .catch((error) => noteRefusal(name, error));
    }
    for (const name of dueStacks(store, clock.now())) {
      await perform("stack.backup", { name, scheduled: true })
        .catch((error) => noteRefusal(name, error));
    }
    // This work belongs to no job, so it lasts as long as the leadership, and jobs run beside it.
    await this.#mended.startBackups(
      jobRun(this.#work, { signal: this.#leading, leading: this.#leading }),
    );
  }

  /**
   * Ends a backup: saves the cluster's state, and removes old snapshots if no other job runs.
   * Returns a note for people if the old snapshots stay because of a failure or damage.
   * `request.isFull` says that the backup has failed, because the repository has no room left.
   */
  async #tidy(run: JobRun, nodeId: string, request: TidyRequest): Promise<string | undefined> {
    const { store } = this.#work.options;
    if (!request.isFull) await this.#saveState(run.work.options.watch);
    const repository = clusterOf(store)?.BackupRepository;
    const damage = currentCheck(store)?.Damage;
    // The keep rules know nothing of damage. They could delete whole backups and keep damaged ones.
    if (damage && !damage.IsRepaired) {
      return `the repository was damaged, so this backup may not be whole and old ones stay: run ${REPAIR}, and back up again`;
    }
    const isOnlyJob = this.#runner.count() === 1;
    if (!isOnlyJob || !repository) return undefined;
    const tidying = new AbortController();
    this.#tidying = tidying;
    const signal = AbortSignal.any([run.signal, tidying.signal]);
    try {
      await removeOldBackups({ run, nodeId, signal }, request, repository);
    } catch (error) {
      if (!tidying.signal.aborted) return withCause("old snapshots stay", error);
    }
  }
}
