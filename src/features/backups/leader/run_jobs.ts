/**
 * The leader's queue of backups, restores and checks of snapshots: starts the jobs that are due,
 * and limits how many run at once. It also decides whether a backup may end with "tidying", the
 * removal of old snapshots.
 */
import { sleep, untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { dueBackups, isBackupDue } from "../schedules/core/due_backups.ts";
import { dueStacks } from "../schedules/core/stack_schedules.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { JobKind, VolumeJob } from "@/src/model/data/volume_backup.ts";
import { type JobRun, jobRun, RETRY_MS, type StackTools } from "../jobs/job_run.leader.ts";
import { MendedParts } from "../save/leader/mended_parts.ts";
import { noteFailure, type VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import type { CallWatch } from "@/src/model/calls/call_node.ts";
import { REPAIR } from "../records/model/damage_words.ts";
import { currentCheck } from "../records/model/repository_check.ts";
import { removeOldBackups, type TidyRequest } from "./remove_old_backups.ts";
import { concernsQueue, type QueuedJob, queueOf } from "./queued_jobs.ts";
import { type JobQueue, runStackJob, runVolumeJob } from "./run_one_job.ts";

const POLL_EVERY_MS = 10_000;
/**
 * Maximum number of concurrent jobs of each kind. Only one backup runs at a time, because each
 * backup ends with the removal of old snapshots, which needs exclusive use of the repository.
 */
const MAX_AT_ONCE: Readonly<Record<JobKind, number>> = { backup: 1, restore: 4, check: 1 };
/** How often {@link VolumeBackups.alone} checks whether the running backup has ended. */
const WAIT_POLL_MS = 2_000;

interface Running {
  readonly kind: JobKind;
  readonly control: AbortController;
}

/**
 * Runs the backup, restore and check jobs that are recorded in the store. Also starts scheduled
 * backups when they are due.
 */
export class VolumeBackups {
  readonly #work: VolumeWork;
  readonly #tools: StackTools;
  /** The jobs that this leader works on now, by id. */
  readonly #running = new Map<string, Running>();
  /** Aborted when this node stops being the leader. */
  #leading: AbortSignal = AbortSignal.abort();
  /**
   * Set while old snapshots are being removed. Starting a restore or a check aborts the removal,
   * because those jobs need the repository.
   */
  #tidying: AbortController | undefined;
  /** Set while no job may start, because the work of {@link alone} locks the repository. */
  #isQueuePaused = false;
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
  }

  /**
   * What a job's steps need: the store, the link to the nodes, and the signals that end the job.
   */
  #runOf(job: Pick<VolumeJob, "ID" | "Kind">, signal: AbortSignal, stack?: string): JobRun {
    const fields = { ...this.#tools, signal, stack, leading: this.#leading };
    return jobRun(this.#work.of(job), fields);
  }

  /** Runs the queue and the schedules until `signal` says that this manager no longer leads. */
  start(signal: AbortSignal): void {
    this.#leading = signal;
    const { store, clock } = this.#work.options;
    const unsubscribe = store.onApply((changes) => {
      if (changes.some(concernsQueue)) this.#syncWithStore(signal);
    }, ["volume", "backup"]);
    let cancelTimer = () => {};
    const pollSchedules = () => {
      this.#startDue().catch((error: unknown) =>
        noteFailure(this.#work.options, "a scheduled backup did not begin", error)
      );
      // `untilBeat` aligns this timer with the process's other periodic timers.
      cancelTimer = clock.after(untilBeat(clock, POLL_EVERY_MS), pollSchedules);
    };
    signal.addEventListener("abort", () => {
      unsubscribe();
      cancelTimer();
      for (const { control } of this.#running.values()) control.abort();
    }, { once: true });
    this.#syncWithStore(signal);
    cancelTimer = clock.after(POLL_EVERY_MS, pollSchedules);
  }

  /** Runs work that locks the repository, once no backup runs. New jobs wait for its end. */
  async alone(work: () => Promise<unknown>, signal: AbortSignal): Promise<void> {
    this.#isQueuePaused = true;
    try {
      // A restore takes no lock, and may be stuck until this work is done.
      while (this.#running.values().some(({ kind }) => kind === "backup")) {
        await sleep(this.#work.options.clock, WAIT_POLL_MS, signal);
      }
      await work();
    } finally {
      this.#isQueuePaused = false;
      this.#syncWithStore(this.#leading);
    }
  }

  /** Whether a restore has failed at damaged data since the last call. */
  takeSuspicion(): boolean {
    const hasMetDamage = this.#hasMetDamage;
    this.#hasMetDamage = false;
    return hasMetDamage;
  }

  /** Stores a job for each backup that is due. `#syncWithStore` then starts it. */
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

  /** Aborts cancelled jobs, and starts waiting jobs, oldest first. */
  #syncWithStore(signal: AbortSignal): void {
    if (signal.aborted) return;
    const queue = queueOf(this.#work.options.store);
    const storedIds = new Set(queue.map((job) => job.ID));
    for (const [id, { control }] of this.#running) {
      if (!storedIds.has(id)) control.abort();
    }
    if (this.#isQueuePaused) return;
    for (const job of queue) {
      const sameKind = [...this.#running.values()].filter(({ kind }) => kind === job.Kind);
      if (this.#running.has(job.ID) || sameKind.length >= MAX_AT_ONCE[job.Kind]) continue;
      this.#startJob(job, signal);
    }
  }

  #startJob(job: QueuedJob, leading: AbortSignal): void {
    const control = new AbortController();
    this.#running.set(job.ID, { kind: job.Kind, control });
    this.#tidying?.abort();
    const queue: JobQueue = {
      work: this.#work,
      runOf: this.#runOf.bind(this),
      tidy: this.#tidy.bind(this),
      noteDamage: () => {
        this.#hasMetDamage = true;
      },
    };
    const { store } = this.#work.options;
    const done = job.table === "volume"
      ? runVolumeJob(queue, job.name, store.get("volume", job.name)!.Job!, control.signal)
      : runStackJob(queue, job.name, job.ID, control.signal);
    done.catch(async (error: unknown) => {
      noteFailure(this.#work.options, "the end of a backup was not stored", error);
      // The job is still in the store, so it will run again. Pause before it does. Otherwise,
      // while the managers refuse writes, the job would fail and restart in a tight loop that
      // starves the rest of this process.
      await sleep(this.#work.options.clock, RETRY_MS, leading).catch(() => {});
    }).finally(() => {
      this.#running.delete(job.ID);
      this.#syncWithStore(leading);
    });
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
    const isOnlyJob = this.#running.size === 1;
    if (!isOnlyJob || !repository) return undefined;
    const tidying = new AbortController();
    this.#tidying = tidying;
    const signal = AbortSignal.any([run.signal, tidying.signal]);
    try {
      await removeOldBackups({ run, nodeId, signal }, request, repository);
    } catch (error) {
      if (!tidying.signal.aborted) return `old snapshots stay: ${messageOf(error)}`;
    }
  }
}
